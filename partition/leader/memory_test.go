package leader

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/partition"
)

// collector is an executor that keeps no execution. Its code waits for events until one is named "end". It then
// returns the lengths of all.
type collector struct {
	fakeExecutor
	deaf bool  // it receives no event
	err  error // of each episode
}

func (c *collector) events(ctx context.Context, req contract.EpisodeRequest) (all []*history.EventRaised, err error) {
	add := func(page []history.Event) error {
		for _, e := range page {
			if raised, ok := e.Body.(*history.EventRaised); ok {
				all = append(all, raised)
			}
		}
		return c.err
	}
	if err := req.Pages(ctx, add); err != nil {
		return nil, err
	}
	return all, add(req.Arrived)
}

func (c *collector) Episode(ctx context.Context, req contract.EpisodeRequest) (episode history.Episode, err error) {
	all, err := c.events(ctx, req)
	var lengths []int
	for _, e := range all {
		if e.Name == "end" {
			episode.Decided = []history.Event{{Body: done(fmt.Sprint(lengths))}}
		}
		if lengths = append(lengths, len(e.Input)); c.deaf {
			episode.Buffered++
			episode.BufferedBytes += int64(len(e.Input))
		}
	}
	return episode, err
}

func (c *collector) Query(ctx context.Context, q contract.Inquiry) (api.QueryAnswer, error) {
	all, err := c.events(ctx, q.Execution)
	return api.QueryAnswer{Result: history.Payload(fmt.Sprint(len(all)))}, err
}

// smallNode is a leader with the smallest budget.
type smallNode struct {
	*stepper
	code   *collector
	budget memory.Budget
}

func newSmallNode(t *testing.T, instances ...string) *smallNode {
	n := &smallNode{newStepper(t), &collector{}, memory.Divide(memory.Minimum)}
	n.loop.cfg.Executor, n.loop.cfg.Memory = n.code, n.budget
	n.loop.readers.cfg = n.loop.cfg
	n.log.hold(false)
	for _, id := range instances {
		n.settle(n.start(id, "collect"))
	}
	return n
}

// settle hands inputs to the loop, and steps until nothing more happens within a moment.
func (n *smallNode) settle(inputs ...input) {
	n.t.Helper()
	n.loop.taken = append(n.loop.taken, inputs...)
	for quiet := 0; quiet < 3; quiet++ {
		if _, err := n.loop.step(); err != nil {
			n.t.Fatal(err)
		}
		n.now = n.now.Add(n.loop.tempo.Patience())
		if n.loop.taken = append(n.loop.taken, n.episodes()...); len(n.loop.taken) > 0 || len(n.loop.inFlight) > 0 {
			quiet = -1
		}
	}
}

func (n *smallNode) do(id string, c command) error {
	n.t.Helper()
	q := &request{instance: ref(id), command: c, done: make(chan outcome, 1)}
	if n.settle(q); len(q.done) == 0 {
		n.t.Fatalf("%T to %s has no answer", c, id)
	}
	return (<-q.done).err
}

func (n *smallNode) raise(id, name string, bytes int) error {
	n.t.Helper()
	return n.do(id, &raiseCommand{Name: name, Data: make(history.Payload, bytes)})
}

func (n *smallNode) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// state returns the status and the output of an instance, and the states of its causes.
func (n *smallNode) state(id string) string {
	n.t.Helper()
	in, err := n.loop.readers.status(api.StatusRequest{Instance: ref(id), Payloads: true})
	n.must(err)
	words := []string{in.Status.String(), string(in.Output)}
	for _, c := range in.Causes {
		words = append(words, string(c.State))
	}
	return strings.Join(strings.Fields(strings.Join(words, " ")), " ")
}

func TestReplaysWaitForMemory(t *testing.T) {
	n := newSmallNode(t, "large", "asked", "light", "small")
	for _, id := range []string{"large", "large", "asked", "asked"} {
		n.must(n.raise(id, "data", 1<<20))
	}
	n.must(n.raise("light", "data", 100_000))
	pool := n.budget.Replays
	pool.Add(pool.Size()) // other partitions replay

	q := &query{QueryRequest: api.QueryRequest{Instance: ref("asked")}, ctx: t.Context(), done: make(chan queryOutcome, 1)}
	n.settle(q)
	n.must(n.raise("large", "data", 5000))
	for _, id := range []string{"large", "light", "small"} {
		n.must(n.raise(id, "end", 0))
	}
	n.expect("a light replay", n.state("light"), "Completed [100000]")
	n.expect("a small instance", n.state("small"), "Completed []")
	n.now = n.now.Add(time.Hour)
	n.settle()
	n.expect("a large replay after an hour", n.state("large"), "Running memory-busy")
	n.expect("answers to the query", len(q.done), 0)
	n.expect("jobs", n.loop.episodes.running, 0)
	n.expect("payload in memory", len(history.PayloadOf(n.loop.instances.loaded[ref("large")].messages[0].Event.Body)), 0)

	pool.Give(pool.Size())
	n.settle()
	n.expect("the large replay", n.state("large"), "Completed [1048576 1048576 5000]")
	n.expect("answers to the query", len(q.done), 1)
	n.expect("the answer", string((<-q.done).answer.Result), "2")
	n.expect("memory in use", pool.Used()+n.budget.LightReplays.Used(), int64(0))
}

func TestEndOfLeadershipGivesMemoryBack(t *testing.T) {
	n := newSmallNode(t, "runs", "waits")
	pool := n.budget.Replays
	for _, id := range []string{"runs", "waits"} {
		n.loop.taken = append(n.loop.taken, &request{instance: ref(id), command: &raiseCommand{Name: "data", Data: make(history.Payload, 3<<20)}, done: make(chan outcome, 1)})
	}
	_, err := n.loop.step()
	n.must(err)
	n.expect("memory of the first job", pool.Used(), int64(9<<20))
	n.expect("instances that wait", len(n.loop.memoryLines.heavy), 1)
	(&Leader{loop: n.loop}).end()
	n.episodes()
	n.expect("memory in use", pool.Used()+n.budget.Instances.Used(), int64(0))
}

func TestWhatDoesNotFitIsParked(t *testing.T) {
	n := newSmallNode(t, "a")
	n.code.err = contract.ErrNoMemory
	n.must(n.raise("a", "data", 5000))
	n.must(n.raise("a", "end", 0))
	n.now = n.now.Add(time.Second)
	n.settle()
	n.expect("the instance", n.state("a"), "Running memory-too-small")
	n.expect("parked for memory", n.loop.memoryLines.parked, 1)

	n.code.err = nil
	n.now = n.now.Add(firstMemoryTry)
	n.settle()
	n.now = n.now.Add(time.Second)
	n.settle()
	n.expect("after the next try", n.state("a"), "Completed [5000]")
	n.expect("parked for memory", n.loop.memoryLines.parked, 0)
}

func TestBytesOfUntakenEvents(t *testing.T) {
	n := newSmallNode(t, "deaf", "suspended")
	n.code.deaf = true
	n.loop.cfg.Limits.UntakenBytes, n.loop.cfg.Limits.FullBytes = 10_000, 20_000
	n.must(n.do("suspended", &suspendCommand{}))
	for _, id := range []string{"deaf", "suspended"} {
		n.must(n.raise(id, "data", 5000))
		n.must(n.raise(id, "data", 5000))
		n.expect("a third event is refused", errors.Is(n.raise(id, "data", 5000), api.ErrFull), true)
		n.must(n.raise(id, "small", 10))

		var states []string
		for range 3 {
			sent := &partition.OutboxMessage{Hub: ref(id).Hub, To: ref(id).ID, Event: newMessage(n.now, &history.EventRaised{Name: "data", Input: make(history.Payload, 5000)}).Event}
			n.must(n.loop.delivery.deliver(sent, &message{}))
			n.settle()
			states = append(states, n.state(id))
		}
		n.expect("the event of an orchestration that ends "+id, slices.Index(states, "Failed"), 2)
	}
}

// Results that wait for a turn are not events that nobody receives.
func TestResultsLeaveRoomForEvents(t *testing.T) {
	n := newSmallNode(t, "suspended", "lacks memory")
	n.loop.cfg.Limits.UntakenBytes = 10_000
	n.must(n.do("suspended", &suspendCommand{}))
	n.budget.LightReplays.Add(n.budget.LightReplays.Size())
	for _, id := range []string{"suspended", "lacks memory"} {
		in, err := n.loop.instances.load(ref(id))
		n.must(err)
		n.must(n.loop.instances.post(in, newMessage(n.now, &history.TaskCompleted{Result: make(history.Payload, 100_000)})))
		n.settle()
		for i, want := range []bool{false, false, true, true} {
			n.expect(fmt.Sprintf("event %d for %q is refused", i, id), errors.Is(n.raise(id, "data", 5000), api.ErrFull), want)
		}
	}
}

func TestQuerySeesEarlierEventsAfterAWaitForMemory(t *testing.T) {
	for _, firstQuery := range []string{"none", "waits for memory"} {
		n := newSmallNode(t, "a")
		ask := func() *query {
			return &query{QueryRequest: api.QueryRequest{Instance: ref("a")}, ctx: t.Context(), done: make(chan queryOutcome, 1)}
		}
		n.must(n.raise("a", "data", 100_000))
		pool := n.budget.LightReplays
		pool.Add(pool.Size())
		last := ask()
		if firstQuery == "none" { // the turn begins for the query, and lacks the memory for a replay
			n.settle(&request{instance: ref("a"), command: &raiseCommand{Name: "data"}, done: make(chan outcome, 1)}, last)
		} else {
			n.settle(ask())
			n.must(n.raise("a", "data", 0))
			n.settle(last)
		}
		pool.Give(pool.Size())
		n.settle()
		if len(last.done) == 0 {
			t.Fatalf("first query %s: no answer", firstQuery)
		}
		n.expect("events seen; first query "+firstQuery, string((<-last.done).answer.Result), "2")
	}
}

func TestIdleInstancesLeaveAFullPool(t *testing.T) {
	n := newSmallNode(t)
	pool := n.budget.Instances
	pool.Add(pool.Size()) // of other partitions
	for i := range 2 * fewInstances {
		n.settle(n.start(fmt.Sprint(i), "collect"))
	}
	if loaded := len(n.loop.instances.loaded); loaded > fewInstances+1 || pool.Used() < pool.Size()+int64(loaded)*instanceBytes {
		t.Errorf("%d instances are loaded, and count with %d bytes", loaded, pool.Used()-pool.Size())
	}
}

// More instances become runnable at once than the node has memory for.
func TestRunnableInstancesLeaveAFullPool(t *testing.T) {
	const instances = 3000
	n := newSmallNode(t)
	n.budget.Instances.Add(n.budget.Instances.Size()) // of other partitions
	for i := range instances {
		if n.loop.taken = append(n.loop.taken, n.start(fmt.Sprint(i), "collect")); i%50 == 49 {
			n.settle()
		}
	}
	for i := range instances {
		n.loop.taken = append(n.loop.taken, &request{instance: ref(fmt.Sprint(i)), command: &raiseCommand{Name: "end"}, done: make(chan outcome, 1)})
		if i%100 == 99 {
			_, err := n.loop.step() // no episode ends
			n.must(err)
		}
	}
	if loaded := len(n.loop.instances.loaded); loaded > 2*fewRunnable {
		t.Errorf("%d instances are loaded", loaded)
	}
	for range 10 { // the ready list is read again after a pause
		n.settle()
	}
	n.expect("turns", n.loop.stats.Turns, uint64(2*instances))
}

func TestTurnsThatSuddenlyGrowWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSmallNode(t, "first")
		n.must(n.raise("first", "end", 0)) // the leader now expects small turns
		var requests []*job
		n.loop.episodes.spawn = func(j *job) { requests = append(requests, j) }
		for i := range 8 {
			n.settle(n.start(fmt.Sprint(i), "collect"))
		}
		n.expect("turns that run", len(requests), 8)
		grown := make(chan *job, len(requests))
		for _, j := range requests {
			go func() {
				for bytes := 1 << 20; bytes <= 16<<20; bytes += 1 << 20 {
					j.request.Reserve(bytes)
				}
				grown <- j
			}()
		}
		for left := len(requests); left > 0; left-- {
			synctest.Wait()
			n.expect("turns that have grown", len(grown), 1)
			first := <-grown
			n.expect("the time of a turn that has waited", n.loop.episodes.timeLeft(first, time.Minute) > time.Minute/2, true)
			n.loop.episodes.uptime += time.Minute
			for _, j := range requests {
				if j.time.reserves.Load() {
					n.expect("the time of a turn that waits", n.loop.episodes.timeLeft(j, time.Minute), time.Minute)
				}
			}
			first.release()
		}
		n.expect("memory in use", n.budget.Replays.Used()+n.budget.LightReplays.Used(), int64(0))
	})
}
