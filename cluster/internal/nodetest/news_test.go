//go:build long

package nodetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition/leader"
)

// newsReader reads the news of one node.
type newsReader struct {
	w    *testCluster
	n    *testNode
	last cluster.News
}

// readNews starts three nodes, lets them come to rest, and reads the first news of n1.
func readNews(w *testCluster) *newsReader {
	w.t.Helper()
	for _, name := range []string{"n1", "n2", "n3"} {
		w.start(name, 3)
	}
	w.ready()
	r := &newsReader{w: w, n: w.nodes["n1"]}
	w.eventually(r.n, "the preferred nodes lead", everyGroup(func(p api.Partition) bool { return p.Leader == p.Preferred }))
	time.Sleep(10 * time.Second)
	if !r.next(pulsePause) || len(r.last.Notices) > 0 {
		w.t.Fatalf("first news of a healthy cluster: %+v", r.last)
	}
	return r
}

// next reports whether news comes within d of the bubble's time.
func (r *newsReader) next(d time.Duration) bool {
	news, err := r.n.Changes(r.w.within(d), r.last.Number)
	if err == nil {
		r.last = news
	}
	return err == nil
}

func (r *newsReader) await(notices ...string) {
	r.w.t.Helper()
	for !slices.Equal(r.last.Notices, notices) {
		if !r.next(time.Minute) {
			r.w.t.Fatalf("the last notices are %q, want %q", r.last.Notices, notices)
		}
	}
}

// hearsOfCommits checks that a commit in each partition leads to news.
func (r *newsReader) hearsOfCommits(prefix string, within time.Duration) {
	r.w.t.Helper()
	for i, done := 0, map[uint32]bool{}; len(done) < len(r.n.Layouts.Current().Partitions); i++ {
		req := startOf("list", fmt.Sprint(prefix, i), collection{Want: 1})
		p, _ := r.n.Router.PartitionOf(req.Instance)
		if done[p] {
			continue
		}
		done[p] = true
		for r.next(within) { // what came before
		}
		if _, err := r.n.StartInstance(r.w.within(time.Minute), req); err != nil {
			r.w.t.Fatal(err)
		}
		if !r.next(within) {
			r.w.t.Errorf("no news after a commit in partition %d", p)
		}
	}
}

func TestNewsThroughFailovers(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		r := readNews(w)
		if r.next(3 * newsLinger) {
			t.Error("a cluster at rest has news")
		}
		r.hearsOfCommits("a", 200*time.Millisecond)
		w.crash("n2")
		r.await("Node n2 is down.")
		r.hearsOfCommits("b", 200*time.Millisecond)
		w.crash("n3")
		r.await("Node n2 is down.", "Node n3 is down.", "Partitions 1, 2, 3 and 4 have no leader.")
		w.start("n2", 3)
		w.start("n3", 3)
		r.await()
		w.network.Isolate([]peer.NodeID{"n3"}, []peer.NodeID{"n1", "n2"})
		r.await("Node n3 does not answer.")
		w.network.Heal()
		r.await()
	})
}

// pulseCounter counts the questions for pulses.
type pulseCounter struct {
	*peer.MemoryNode
	asked *atomic.Int64
}

func (c pulseCounter) Request(ctx context.Context, to peer.NodeID, m peer.Method, class peer.Class, body []byte, done func([]byte, error)) {
	if m == methodPulse {
		c.asked.Add(1)
	}
	c.MemoryNode.Request(ctx, to, m, class, body, done)
}

// The cost depends neither on the number of callers nor on that of commits. Without callers there is none.
func TestCostOfNews(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		var asked atomic.Int64
		w.configure = func(c *cluster.Config) { c.Network = pulseCounter{c.Network.(*peer.MemoryNode), &asked} }
		r := readNews(w)
		var readers sync.WaitGroup
		for range 20 {
			other := *r
			readers.Go(func() {
				for other.next(time.Second) {
				}
			})
		}
		began := time.Now()
		w.run(r.n, r.n, startOf("chain", "busy", 300))
		rounds := int64(time.Since(began)/pulsePause) + 3
		r.next(time.Second)
		if n := asked.Load(); n == 0 || n > 2*rounds || int64(r.last.Number) > rounds {
			t.Errorf("%d questions and %d news in %d rounds", n, r.last.Number, rounds)
		}
		readers.Wait()
		time.Sleep(2 * newsLinger)
		asked.Store(0)
		w.run(r.n, r.n, startOf("chain", "unseen", 3))
		time.Sleep(2 * pulseRest)
		if n := asked.Load(); n > 0 {
			t.Errorf("%d questions although nobody wants news", n)
		}
		r.hearsOfCommits("a", 200*time.Millisecond)
	})
}

// heldMeter holds the loop of a leader after a commit.
type heldMeter struct {
	leader.Meter
	held *atomic.Bool
}

func (m heldMeter) Committed(took time.Duration, bytes int) {
	m.Meter.Committed(took, bytes)
	for m.held.Load() {
		time.Sleep(100 * time.Millisecond)
	}
}

// All nodes know of a strained leader before it refuses requests.
func TestStrainComesBeforeOverload(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var held atomic.Bool
		defer held.Store(false)
		w.configure = func(c *cluster.Config) {
			if c.Name == "n2" {
				c.Limits.Requests = 40
				c.TuneLeader = func(c *leader.Config) { c.Meter = heldMeter{c.Meter, &held} }
			}
		}
		r := readNews(w)
		strained := func() string {
			return strings.Join(slices.DeleteFunc([]string{"n1", "n2"}, func(name string) bool { return !w.nodes[name].Strained() }), " ")
		}
		held.Store(true)
		var starts sync.WaitGroup
		for i := range 80 {
			starts.Go(func() {
				if _, err := r.n.StartInstance(w.within(time.Minute), startOf("chain", fmt.Sprint(i), 0)); err != nil {
					t.Error(err)
				}
			})
			time.Sleep(10 * time.Millisecond)
		}
		r.await("Node n2 is overloaded.")
		if got := strained(); got != "n1 n2" {
			t.Errorf("only %q know of the strain", got)
		}
		held.Store(false)
		starts.Wait()
		r.await()
		time.Sleep(2 * pulsePoll)
		if got := strained(); got != "" {
			t.Errorf("%s still strained", got)
		}
	})
}

// slowMeter lets each commit take a second.
type slowMeter struct{ leader.Meter }

func (slowMeter) Committed(time.Duration, int) { time.Sleep(time.Second) }

// The loop takes all requests from their queue at once. Then they wait for the log.
func TestStrainOfASlowLog(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) {
			c.Partitions, c.Limits.Requests, c.Limits.EntryBytes = 1, 80, 1
			c.Limits.Backlog = time.Hour // so no start is refused
			c.TuneLeader = func(c *leader.Config) { c.Meter = slowMeter{c.Meter} }
		}
		n := w.start("n1", 1)
		w.ready()
		ref := w.launch(n, startOf("list", "a", collection{Want: 1})) // the leader is at work
		var requests sync.WaitGroup
		defer requests.Wait()
		for i := range 70 {
			requests.Go(func() {
				if _, err := n.StartInstance(w.within(time.Hour), startOf("list", fmt.Sprint(ref.ID, i), collection{Want: 1})); err != nil {
					t.Error(err)
				}
			})
		}
		for second := range 10 {
			if time.Sleep(time.Second); second > 5 && !n.Strained() {
				t.Errorf("not strained after %d seconds", second)
			}
		}
	})
}
