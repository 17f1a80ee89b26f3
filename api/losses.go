package api

import (
	"slices"
	"strings"
)

// Loss says what would happen if one node or one zone failed now. It follows from the replicas that vote and
// answer, not from where the cluster plans to have them.
type Loss struct {
	// Either Node or Zone is set.
	Node string `json:"node,omitempty"`
	Zone string `json:"zone,omitempty"`
	// Stops are the partitions that would have no majority; 0 is the system group. The cluster survives the
	// loss if there are none.
	Stops []uint32 `json:"stops"`
}

// WithLosses returns the description with a loss for each node that is not dead, and then for each zone of such a node.
func (d Cluster) WithLosses() Cluster {
	var losses []Loss
	var zones []string
	zoneOf := make(map[string]string)
	for _, n := range d.Nodes {
		zoneOf[n.Name] = n.Zone
		if n.State == NodeDead {
			continue
		}
		losses = append(losses, Loss{Node: n.Name, Stops: d.stoppedWithout(func(node string) bool { return node == n.Name })})
		if n.Zone != "" && !slices.Contains(zones, n.Zone) {
			zones = append(zones, n.Zone)
		}
	}
	slices.Sort(zones)
	for _, zone := range zones {
		losses = append(losses, Loss{Zone: zone, Stops: d.stoppedWithout(func(node string) bool { return zoneOf[node] == zone })})
	}
	d.Losses = losses
	return d
}

func (d Cluster) stoppedWithout(lost func(node string) bool) []uint32 {
	stops := []uint32{}
	leaves := func(node string) bool { // it still answers, but not for long
		return slices.ContainsFunc(d.Nodes, func(n Node) bool { return n.Name == node && n.State == NodeLeaving })
	}
	for _, p := range d.Partitions {
		voters, left := 0, 0
		for _, r := range p.Replicas {
			if !r.Voter {
				continue
			}
			voters++
			if r.Reachable && !lost(r.Node) && !leaves(r.Node) {
				left++
			}
		}
		if left <= voters/2 {
			stops = append(stops, p.ID)
		}
	}
	return stops
}

// Survival says in a few sentences, for people, which of its Losses the cluster survives.
func (d Cluster) Survival() []string {
	var survived, fatal, without []string
	for _, n := range d.Nodes {
		if n.Zone == "" && n.State != NodeDead {
			without = append(without, n.Name)
		}
	}
	for _, kind := range []string{"node", "zone"} {
		var good, bad []string
		for _, l := range d.Losses {
			switch name := l.Node + l.Zone; {
			case (l.Zone != "") != (kind == "zone"):
			case len(l.Stops) == 0:
				good = append(good, name)
			default:
				bad = append(bad, name)
			}
		}
		switch {
		case len(good) > 0 && len(bad) == 0 && (kind == "node" || len(without) == 0): // people go on when they read this
			survived = append(survived, "any one "+kind)
		case len(good) > 0:
			survived = append(survived, kind+" "+oneOf(good))
		}
		if len(bad) > 0 {
			fatal = append(fatal, kind+" "+oneOf(bad))
		}
	}
	var sentences []string
	if len(survived) > 0 {
		sentences = append(sentences, "The cluster survives the loss of "+strings.Join(survived, ", or of ")+".")
	}
	if len(fatal) > 0 {
		sentences = append(sentences, "Partitions would stop with the loss of "+strings.Join(fatal, ", or of ")+".")
	}
	if len(without) > 0 && slices.ContainsFunc(d.Nodes, func(n Node) bool { return n.Zone != "" }) {
		sentences = append(sentences, "No zone is set for "+strings.Join(without, ", ")+", so the loss of a zone may stop more than this says.")
	}
	return sentences
}

// oneOf returns "a, b or c".
func oneOf(names []string) string {
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}
