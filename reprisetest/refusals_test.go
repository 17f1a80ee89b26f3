//go:build long

package reprisetest

import (
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
)

// failureOf runs a test in simulated time, and returns its output. The test must fail.
func failureOf(t *testing.T, test func(testing.TB)) (output string) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorder{TB: t, ctx: t.Context(), helpers: map[string]bool{}}
		<-r.start(func() { test(r) })
		r.cleanUp()
		if output = r.outcome().log; !r.Failed() {
			t.Errorf("the test has passed:\n%s", output)
		}
	})
	return output
}

func TestMisuseOfSeveralNodes(t *testing.T) {
	start := func(t testing.TB, nodes int) *Node { return Start(t, reprise.NewRegistry(), Nodes(nodes)) }
	for _, c := range []struct {
		name, want string
		test       func(testing.TB)
	}{
		{"no node", "Nodes(0): want 1 to 9", func(t testing.TB) { start(t, 0) }},
		{"too many nodes", "Nodes(10): want 1 to 9", func(t testing.TB) { start(t, 10) }},
		{"kill an unknown node", `kill node "n3": there is no such node; the last one is "n2"`, func(t testing.TB) { start(t, 2).Kill("n3") }},
		{"restart an unknown node", `restart node "": there is no such node`, func(t testing.TB) { start(t, 1).Restart("") }},
		{"restart a running node", `restart node "n1": it runs; kill it first`, func(t testing.TB) { start(t, 1).Restart("n1") }},
		{"kill twice", `kill node "n1": it does not run`, func(t testing.TB) {
			n := start(t, 1)
			n.Kill("n1")
			n.Kill("n1")
		}},
		{"no majority", `"a" has had no leader for 1m0s, with 0 of 1 nodes running`, func(t testing.TB) {
			n := start(t, 1)
			n.Kill("n1")
			n.Leader("a")
		}},
	} {
		t.Run(c.name, func(t *testing.T) { wantParts(t, failureOf(t, c.test), c.want) })
	}
}

func TestExploreRefusesSeveralNodes(t *testing.T) {
	report := explore(t, 1, func(t testing.TB) { Start(t, reprise.NewRegistry(), Nodes(3)) })
	wantParts(t, report, "Explore runs one node", "leave out Nodes(3)")
}
