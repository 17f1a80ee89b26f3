//go:build long

package nodetest

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition/leader"
)

// In a busy cluster, other work wakes everybody. Only in a quiet one does a lost wake-up, or room that is never given
// back, leave an instance waiting for ever.

var quietSeeds = flag.Uint64("quiet.seeds", 0, "how many seeds TestQuietCluster tries; 0: a few")

// chore is one activity of the orchestration "chores".
type chore struct {
	Millis, Priority        int
	Once, Timeout, OnWorker bool
	Node                    string
}

var (
	chores  = reprise.NewOrchestrator[[]chore, int]("chores")
	foreign = reprise.NewActivity[int, string]("foreign")
)

func bindChores(r *reprise.Registry, _ string) {
	reprise.Bind(r, chores, func(o *reprise.Orchestration, all []chore) (int, error) {
		var futures []reprise.Future[string]
		for _, c := range all {
			activity, opts := work, []reprise.ActivityOption{reprise.Priority(int32(c.Priority))}
			if c.OnWorker {
				activity = foreign
			}
			if c.Once {
				opts = append(opts, reprise.AtMostOnce())
			}
			if c.Timeout {
				opts = append(opts, reprise.Timeout(150*time.Millisecond), reprise.Retry(2, 100*time.Millisecond))
			}
			if c.Node != "" {
				opts = append(opts, reprise.OnNodes("name="+c.Node))
			}
			futures = append(futures, activity.Start(o, c.Millis, opts...))
		}
		for _, f := range futures {
			_, _ = f.Await(o) // it only has to end
		}
		return len(all), nil
	})
}

// withLittleRoom lets each node run so many activities at a time, and labels it with its name.
func withLittleRoom(activities int) func(*cluster.Config) {
	return func(c *cluster.Config) { c.Activities, c.Labels = activities, map[string]string{"name": c.Name} }
}

func TestNodeGetsWorkAfterThatOfOtherLeaders(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind, w.configure = bindChores, withLittleRoom(1)
		w.three()
		w.launch(w.nodes["b"], startOf("chores", w.idLedBy("b", "first"), []chore{{Millis: 2000, Node: "b"}}))
		time.Sleep(time.Second) // until b is full
		w.endsSoon(w.launch(w.nodes["a"], startOf("chores", w.idLedBy("a", "second"), []chore{{Node: "b"}})))
	})
}

// overtakeAnswer moves the partition of an instance from a to c, while the answer of a to what b sends is on its way.
// So the survey of the new leader reaches b first.
func overtakeAnswer(w *testCluster, ref api.InstanceRef, send func()) {
	from, to := w.nodes["a"], w.nodes["c"]
	p, _ := from.Router.PartitionOf(ref)
	w.network.SetLink("a", "b", peer.Fault{MinDelay: 100 * time.Millisecond, MaxDelay: 100 * time.Millisecond})
	send()
	from.PrepareStop(w.t.Context()) // so that the partition does not come back
	if err := from.Replicas.Get(p).Group.TransferLeadership(w.t.Context(), to.Replicas.Get(p).Group.Server()); err != nil {
		w.t.Fatal(err)
	}
	time.Sleep(time.Second) // until the answer has arrived
	w.network.SetLink("a", "b", peer.Fault{})
}

func TestActivityIsGivenBackDuringHandOver(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindChores
		w.three()
		p := w.puppet("b", workers.Hello{})
		ref := w.launch(w.nodes["a"], startOf("chores", w.idLedBy("a", "e"), []chore{{OnWorker: true}}))
		it := p.next()
		overtakeAnswer(w, ref, func() {
			p.must(p.say(history.ActivityWork, it.CompletionToken, nil))
			time.Sleep(time.Millisecond) // until a has answered
		})
		p.finish(p.next(), `""`)
		w.endsSoon(ref)
	})
}

// The node of the new leader must not count the attempt for ever.
func TestActivityEndsDuringHandOver(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind, w.configure = bindChores, withLittleRoom(1)
		w.three()
		ref := w.launch(w.nodes["a"], startOf("chores", w.idLedBy("a", "e"), []chore{{Millis: 1000, Node: "b"}, {Node: "b"}, {Node: "b"}}))
		time.Sleep(990 * time.Millisecond)                                   // until just before the first activity ends
		overtakeAnswer(w, ref, func() { time.Sleep(30 * time.Millisecond) }) // until b has sent the result
		w.endsSoon(ref)
	})
}

// TestQuietCluster starts a few orchestrations on nodes with little room, disturbs them, and then only waits.
func TestQuietCluster(t *testing.T) {
	for seed := range cmp.Or(*quietSeeds, dose.Of(3, dose.Hunt[uint64](8, 16))) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				q := &quietRun{testCluster: w, rng: rand.New(rand.NewPCG(seed, 0))}
				q.startNodes()
				q.replaceWorker(q.anyNode())
				q.startWork()
				for range 10 {
					q.pause(150 * time.Millisecond)
					q.step()
				}
				for _, ref := range q.refs {
					w.endsSoon(ref)
				}
			})
		})
	}
}

// quietRun is one seed of TestQuietCluster.
type quietRun struct {
	*testCluster
	rng      *rand.Rand
	names    []string
	worker   *puppet
	workerAt string
	refs     []api.InstanceRef
}

func oneOf[T any](rng *rand.Rand, all ...T) T { return all[rng.IntN(len(all))] }

func (q *quietRun) anyNode() string { return oneOf(q.rng, q.names...) }

// pause lets a random time pass, so that steps meet the work at different moments.
func (q *quietRun) pause(most time.Duration) { time.Sleep(time.Duration(q.rng.Int64N(int64(most)))) }

func (q *quietRun) startNodes() {
	q.names = []string{"a", "b", "c"}[:oneOf(q.rng, 1, 3, 3, 3)]
	room, queue, episodes, ofHub := oneOf(q.rng, 1, 2), q.rng.IntN(3), q.rng.IntN(3), oneOf(q.rng, 0, 0, 3) // 0 is the default
	limits := oneOf(q.rng, []reprise.ActivityLimits{{}, {}, {AtOnce: 1}, {AtOncePerCluster: 3}, {Rate: reprise.Rate{Count: 2, Per: time.Second}}}...)
	delay := oneOf(q.rng, 0, 30*time.Millisecond)
	q.t.Logf("nodes=%d room=%d queue=%d episodes=%d ofHub=%d limits=%+v delay=%v", len(q.names), room, queue, episodes, ofHub, limits, delay)
	q.configure = func(c *cluster.Config) {
		withLittleRoom(room)(c)
		c.Limits = leader.Limits{Attempts: queue, Episodes: episodes, Runnable: episodes}
	}
	q.bind = func(r *reprise.Registry, node string) {
		bindChores(r, node)
		reprise.LimitActivity(r, work, limits)
	}
	for _, name := range q.names {
		q.start(name, len(q.names))
	}
	q.ready()
	q.limitHub(history.HubLimits{ConcurrentActivities: ofHub})
	q.network.SetUsual(peer.Fault{MaxDelay: delay})
}

func (q *quietRun) replaceWorker(node string) {
	q.t.Log("new worker at", node)
	if q.worker != nil {
		q.worker.leave()
	}
	q.worker, q.workerAt = q.slowWorker(node, q.rng.Uint64()), node
}

func (q *quietRun) startWork() {
	if q.rng.IntN(3) == 0 {
		for range 1 + q.rng.IntN(8) {
			q.startOne("script", 0)
		}
		return
	}
	all := make([]chore, 1+q.rng.IntN(6))
	for i := range all {
		c := chore{Millis: q.rng.IntN(300), Priority: q.rng.IntN(2), Once: q.rng.IntN(2) == 0, Timeout: q.rng.IntN(5) == 0, OnWorker: q.rng.IntN(3) == 0}
		if !c.OnWorker && q.rng.IntN(3) == 0 {
			c.Node = q.anyNode()
		}
		all[i] = c
	}
	q.startOne("chores", all)
}

func (q *quietRun) startOne(name string, input any) {
	req := startOf(name, fmt.Sprint("i", len(q.refs)), input)
	q.t.Logf("start %s: %s %+v", req.Instance.ID, name, input)
	q.until("the start is accepted", func() bool { // with such limits, a partition may be overloaded
		_, err := q.nodes["a"].StartInstance(q.within(time.Minute), req)
		return err == nil
	})
	q.refs = append(q.refs, req.Instance)
}

// step disturbs the cluster, or starts more work.
func (q *quietRun) step() {
	ref, name, ctx := oneOf(q.rng, q.refs...), q.anyNode(), q.within(time.Minute)
	switch n := q.nodes[name]; q.rng.IntN(13) {
	case 0:
		q.t.Log("suspend and resume", ref.ID)
		err := n.Suspend(ctx, api.SuspendRequest{Instance: ref})
		q.pause(oneOf(q.rng, 1, 500*time.Millisecond))
		if err := errors.Join(err, n.Resume(ctx, api.ResumeRequest{Instance: ref})); err != nil {
			q.t.Fatal(err)
		}
	case 1:
		q.t.Log("terminate", ref.ID, n.Terminate(ctx, api.TerminateRequest{Instance: ref})) // it may have ended
	case 2:
		q.t.Log("cancel", ref.ID, n.Cancel(ctx, api.CancelRequest{Instance: ref}))
	case 3:
		q.t.Log("hand over", name)
		n.HandOver(ctx)
	case 4:
		q.t.Log("restart", name)
		q.crash(name)
		q.pause(oneOf(q.rng, 1, 3*time.Second))
		q.start(name, len(q.names))
		q.ready()
		if name == q.workerAt {
			q.replaceWorker(name)
		}
	case 5:
		q.replaceWorker(name)
	case 6:
		q.t.Log("cut off", name)
		for _, other := range q.names {
			if other != name {
				q.network.Isolate([]peer.NodeID{peer.NodeID(name)}, []peer.NodeID{peer.NodeID(other)})
			}
		}
		q.pause(7 * time.Second)
		q.network.Heal()
	default:
		q.startWork()
	}
}
