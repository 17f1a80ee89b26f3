package control

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// The drained node a leads, and the replica of d moves to c. With four voters, d would hand the group back.
func TestSuccessorsOfADrainedLeader(t *testing.T) {
	l := &layout.Layout{System: layout.Placement{Replicas: []peer.NodeID{"a", "b", "c"}, Preferred: "a"}, Drained: []peer.NodeID{"a"}}
	for _, c := range []struct {
		voters string
		unfit  bool
		want   string
	}{{"d b c", false, "b c"}, {"d b c", true, "b c d"}, {"d b", false, "d b"}} {
		var others []raftlog.Server
		for name := range strings.FieldsSeq(c.voters) {
			others = append(others, raftlog.Server{ID: raftlog.ServerID("1@" + name), Voter: true})
		}
		var got []string
		for _, s := range rankSuccessors(l, layout.SystemGroup, others, c.unfit) {
			got = append(got, string(s.ID.Node()))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
