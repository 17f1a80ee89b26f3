//go:build long

package nodetest

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// TestRequestsBeforeTheJoin: a node that knows no layout yet must not take its cluster for an old one, or for
// one without limits.
func TestRequestsBeforeTheJoin(t *testing.T) {
	for name, ask := range map[string]func(t *testing.T, w *testCluster, blank *testNode){
		"a termination reaches the children of earlier executions": func(t *testing.T, w *testCluster, blank *testNode) {
			if err := blank.Terminate(w.within(time.Minute), api.TerminateRequest{Instance: refOf("root"), Recurse: true}); err != nil {
				t.Fatal(err)
			}
			w.expectListed(stillOpen, "")
		},
		"an entity is described whole": func(t *testing.T, w *testCluster, blank *testNode) {
			e, err := blank.DescribeEntity(w.within(time.Minute), refOf("@counter@1"))
			if err != nil || e.Incomplete {
				t.Errorf("got %+v, %v", e, err)
			}
		},
		"a start meets the limits": func(t *testing.T, w *testCluster, blank *testNode) {
			_, err := blank.StartInstance(w.within(time.Minute), startOf("ancestor", "third", kin{}))
			if _, limited := errors.AsType[*api.LimitError](err); !limited {
				t.Errorf("got %v, want a refusal by the limit", err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				w.bind = bindAncestor
				w.start("a", 1)
				w.ready()
				w.found("root", kin{Children: kids("child"), Next: &kin{}})
				settings := history.HubSettings{Limits: history.HubLimits{OpenInstances: 2}}
				if err := w.nodes["a"].SetTaskHub(w.within(time.Minute), history.DefaultTaskHub, &settings); err != nil {
					t.Fatal(err)
				}
				w.network.Isolate([]peer.NodeID{"a"}, []peer.NodeID{"b"})
				time.AfterFunc(time.Second, w.network.Heal)
				ask(t, w, w.start("b", 0))
			})
		})
	}
}
