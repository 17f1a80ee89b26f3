package api

import (
	"strings"
	"testing"
)

func TestSurvival(t *testing.T) {
	// Nodes are digits, and have one letter for their zone, or - for none. A group lists its voters.
	for _, c := range []struct{ zones, dead, groups, want string }{
		{"-", "", "1", "Partitions would stop with the loss of node 1."},
		{"---", "", "123", "The cluster survives the loss of any one node."},
		{"abcab", "", "123 345", "The cluster survives the loss of any one node, or of any one zone."},
		{"abcab", "", "123 124", "The cluster survives the loss of any one node, or of zone b or c. Partitions would stop with the loss of zone a."},
		{"abcab", "", "1234", "The cluster survives the loss of any one node, or of zone b or c. Partitions would stop with the loss of zone a."},
		{"abcab", "1", "123", "The cluster survives the loss of node 4 or 5, or of zone a. Partitions would stop with the loss of node 2 or 3, or of zone b or c."},
		{"ab-", "", "123", "The cluster survives the loss of any one node, or of zone a or b. No zone is set for 3, so the loss of a zone may stop more than this says."},
	} {
		var d Cluster
		for i, zone := range c.zones {
			n := Node{Name: string(rune('1' + i)), Zone: strings.Trim(string(zone), "-"), State: "alive"}
			if n.Name == c.dead {
				n.State = "dead"
			}
			d.Nodes = append(d.Nodes, n)
		}
		for _, voters := range strings.Fields(c.groups) {
			p := Partition{Replicas: []Replica{{Node: "5", Reachable: true}}} // a follower does not help
			for _, node := range strings.Split(voters, "") {
				p.Replicas = append(p.Replicas, Replica{Node: node, Voter: true, Reachable: node != c.dead})
			}
			d.Partitions = append(d.Partitions, p)
		}
		d = d.WithLosses()
		if got := strings.Join(d.Survival(), " "); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestSurvivalWhileANodeStops(t *testing.T) {
	d := Cluster{Nodes: []Node{{Name: "1", State: "leaving"}, {Name: "2", State: "alive"}, {Name: "3", State: "alive"}}, Partitions: []Partition{{}}}
	for _, n := range d.Nodes {
		d.Partitions[0].Replicas = append(d.Partitions[0].Replicas, Replica{Node: n.Name, Voter: true, Reachable: true})
	}
	d = d.WithLosses()
	if got := strings.Join(d.Survival(), " "); got != "The cluster survives the loss of node 1. Partitions would stop with the loss of node 2 or 3." {
		t.Error(got)
	}
}
