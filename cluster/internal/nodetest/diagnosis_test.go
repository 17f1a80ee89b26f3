//go:build long

package nodetest

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// wantWarnings demands so many warnings of a node, all of them like the pattern.
func wantWarnings(w *testCluster, count int, node, pattern string) {
	w.t.Helper()
	found := 0
	for _, line := range strings.Split(w.logged(), "\n") {
		if !strings.Contains(line, "level=WARN") && !strings.Contains(line, "level=ERROR") || !strings.Contains(line, "node="+node+" ") {
			continue
		}
		found++
		if !regexp.MustCompile(pattern).MatchString(line) {
			w.t.Errorf("%s warns %q, want %q", node, line, pattern)
		}
	}
	if found != count {
		w.t.Errorf("%s warns %d times, want %d, of %q", node, found, count, pattern)
	}
}

// TestSaysWhatItWaitsFor: a node that does not serve says why, after ten seconds
// and then every minute.
func TestSaysWhatItWaitsFor(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("a", 3)
		w.start("b", 3)
		time.Sleep(8 * time.Second)
		wantWarnings(w, 0, "a", "")
		time.Sleep(10 * time.Second)
		wantWarnings(w, 1, "a", `belongs to no cluster yet.*sees="\[a b\]".*why="it sees 2 of 3 nodes with that bootstrap-expect"`)
		time.Sleep(3 * time.Minute)
		wantWarnings(w, 3, "b", `belongs to no cluster yet`)

		// The third one can be seen, and not be reached.
		w.network.Isolate([]peer.NodeID{"a", "b"}, []peer.NodeID{"c"})
		w.start("c", 3)
		time.Sleep(2 * time.Minute)
		wantWarnings(w, 2, "a", `belongs to no cluster yet.*sees="\[a b c\]".*why="ask c for cluster/candidates: `)
		w.network.Heal()
		w.ready()
		wantWarnings(w, 0, "a", "")

		// The others run, so it would be wrong to recover anything.
		w.network.Isolate([]peer.NodeID{"a"}, []peer.NodeID{"b", "c"})
		time.Sleep(25 * time.Second) // until it says why it does not serve
		wantWarnings(w, 1, "a", `no leader that this node can reach.*Do not recover.*missing="b runs, but this node cannot connect to it, c runs,`)
		w.network.Heal()
		w.ready()
		w.logged()

		w.crash("b")
		w.crash("c")
		time.Sleep(25 * time.Second)
		wantWarnings(w, 1, "a", `GROUPS HAVE NO LEADER.*where="groups 0-4" missing="b does not answer, c does not answer"`)
		w.start("c", 3)
		w.ready()
		time.Sleep(10 * time.Second)
		if logs := w.logged(); !strings.Contains(logs, "no longer waits") {
			t.Errorf("a does not say that it serves again:\n%s", logs)
		}
	})
}

// TestSaysThatTheFoundingWaits: a node agreed, and its proposer is gone.
func TestSaysThatBootstrapWaits(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bootstrapUntil(func(_, b, _ local.Record) bool { return b.Bootstrap != nil })
		w.crash("a")
		w.logged()
		time.Sleep(20 * time.Second)
		wantWarnings(w, 1, "b", `creation of the cluster waits.*proposer=a why=".*a has not told it`)
		w.start("a", 3)
		w.oneCluster()
	})
}
