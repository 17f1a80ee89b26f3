package local

import (
	"testing"

	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

func TestReplicaStaysUnlessItsGroupIsComplete(t *testing.T) {
	voters := []peer.NodeID{"a", "b", "c"}
	for name, spoil := range map[string]func(old, a *ReplicaInfo){
		"complete":      func(_, _ *ReplicaInfo) {},
		"no replica":    func(_, a *ReplicaInfo) { a.Group++ },
		"no leader":     func(_, a *ReplicaInfo) { a.Leads = false },
		"no vote":       func(_, a *ReplicaInfo) { a.Servers[0].Voter = false },
		"new disk":      func(_, a *ReplicaInfo) { a.Server = "2@a" },
		"behind":        func(_, a *ReplicaInfo) { a.Applied = 4 },
		"still member":  func(old, a *ReplicaInfo) { a.Servers = append(a.Servers, raftlog.Server{ID: old.Server}) },
		"another voter": func(_, a *ReplicaInfo) { a.Servers[2].ID = "1@e" },
		"recovered":     func(old, _ *ReplicaInfo) { old.Server = "1.1-00000000@d" },
	} {
		old, told := ReplicaInfo{Group: 1, Server: "1@d", Applied: 5}, map[peer.NodeID]*NodeInfo{}
		for i, node := range voters {
			servers := []raftlog.Server{{ID: "1@a", Voter: true}, {ID: "1@b", Voter: true}, {ID: "1@c", Voter: true}}
			told[node] = &NodeInfo{Replicas: []ReplicaInfo{{Group: 1, Server: servers[i].ID, Leads: i == 0, Applied: 9, Servers: servers}}}
		}
		spoil(&old, &told["a"].Replicas[0])
		if _, ok := replaced(old, voters, told); ok != (name == "complete") {
			t.Errorf("%s: replaced is %v", name, ok)
		}
		delete(told, "c")
		if _, ok := replaced(old, voters, told); ok {
			t.Errorf("%s: it is replaced although a voter does not answer", name)
		}
	}
}
