package news

import (
	"slices"
	"testing"

	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// Gossip can know of a new process before this node can connect to it.
func TestNewsWaitsForTheAnswerOfANewProcess(t *testing.T) {
	l := &layout.Layout{Nodes: []layout.Node{{Name: "n2"}}}
	if got := new(Feed).notices(l, map[peer.NodeID]*pulseSource{"n2": {}}); !slices.Equal(got, []string{"Node n2 is down."}) {
		t.Errorf("notices: %q", got)
	}
}
