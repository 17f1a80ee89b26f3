package manage

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// What a replica says now counts, compared with what its leader said before.
func TestStopCost(t *testing.T) {
	servers := []raftlog.Server{{ID: "1@a", Voter: true}, {ID: "1@b", Voter: true}, {ID: "1@c", Voter: true}}
	says := func(node string, term, applied uint64) *local.NodeInfo {
		return &local.NodeInfo{Replicas: []local.ReplicaInfo{{Group: 1, Server: raftlog.ServerID("1@" + node), Leads: node == "a", Term: term, Applied: applied, Servers: servers}}}
	}
	for name, tc := range map[string]struct {
		servers []raftlog.Server
		c       *local.NodeInfo
		want    string
	}{
		"all there":        {servers, says("c", 7, 100), ""},
		"behind":           {servers, says("c", 7, 99), "group 1 would stop working, with 1 of 3 copies left: c is behind"},
		"another leader":   {servers, says("c", 8, 100), "group 1 would stop working, with 1 of 3 copies left: c does not follow the leader"},
		"a new disk":       {servers, &local.NodeInfo{}, "group 1 would stop working, with 1 of 3 copies left: c has lost its replica"},
		"dead":             {servers, nil, "group 1 would stop working, with 1 of 3 copies left: c does not answer"},
		"two voters":       {servers[:2], nil, "group 1 would stop working, with 1 of 2 copies left"},
		"the only voter":   {servers[1:2], nil, "group 1 would stop working, with 0 of 1 copies left"},
		"not of the group": {servers[:1], nil, ""},
	} {
		leading := says("a", 7, 100)
		leading.Replicas[0].Servers = tc.servers
		check := stopCheck{nodes: []peer.NodeID{"b"}, groups: []uint32{1}, leaders: make(map[uint32]local.ReplicaInfo)}
		check.learn(map[peer.NodeID]*local.NodeInfo{"a": leading})
		leading.Replicas[0].Applied = 200
		told := map[peer.NodeID]*local.NodeInfo{"a": leading}
		if tc.c != nil {
			told["c"] = tc.c
		}
		if got := strings.Join(check.cost(told).Reasons(), "\n"); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
	check := stopCheck{nodes: []peer.NodeID{"b"}, groups: []uint32{1, 2}}
	if got := check.cost(nil).Reasons(); len(got) != 1 || got[0] != "groups 1-2 cannot lose a node while no leader is known" {
		t.Errorf("without a leader: %q", got)
	}
}
