package workers

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// testNode is a node without peers. Use it in a synctest bubble.
type testNode struct {
	t        *testing.T
	pool     *Pool
	executor *Executor
	stop     context.CancelFunc
}

var testCaller = Caller{Hub: "default", Connection: "127.0.0.1:1"}

func newTestNode(t *testing.T) *testNode {
	ctx, stop := context.WithCancel(t.Context())
	pool, _, executor := New(Config{
		Self: "n1", Process: 1, StepTimeout: 30 * time.Second, ActivityTimeout: time.Hour, ActivityGrace: 10 * time.Second,
		Log: slog.New(slog.DiscardHandler), Ctx: ctx,
		Processes: func() map[peer.NodeID]uint64 { return map[peer.NodeID]uint64{"n1": 1} },
		BoundInGo: func(history.Work) bool { return false }, Changed: func() {}, Room: func() {},
	}, nil)
	return &testNode{t: t, pool: pool, executor: executor, stop: stop}
}

// connect connects a worker. Its stream blocks until the test takes an item.
func (n *testNode) connect() (items <-chan *durabletask.WorkItem, disconnect func()) {
	return n.connectIn(n.t.Context())
}

func (n *testNode) connectIn(ctx context.Context) (items <-chan *durabletask.WorkItem, disconnect func()) {
	ctx, cancel := context.WithCancel(ctx)
	stream := make(chan *durabletask.WorkItem)
	go n.pool.Connect(ctx, Hello{Caller: testCaller}, func(m *durabletask.WorkItem) error {
		data, err := proto.Marshal(m)
		received := &durabletask.WorkItem{}
		if err := errors.Join(err, proto.Unmarshal(data, received)); err != nil {
			n.t.Error(err)
		}
		if received.GetHealthPing() != nil {
			return nil
		}
		select {
		case stream <- received:
		case <-ctx.Done():
		}
		return ctx.Err()
	})
	synctest.Wait()
	return stream, cancel
}

func testEpisode() *item { return &item{Work: history.Work{Hub: testCaller.Hub}} }

// attempt gives an activity of an instance to a worker.
func (n *testNode) attempt(instance history.InstanceID, timeout time.Duration) (results <-chan contract.ActivityResult, cancel func()) {
	ended := make(chan contract.ActivityResult, 2) // a second result is an error
	task := contract.ActivityTask{Attempt: contract.AttemptID{Hub: testCaller.Hub, Instance: instance}, Name: "greet", Timeout: timeout}
	if cancel = n.pool.TakeActivity(task, func(r contract.ActivityResult, _ <-chan struct{}) { ended <- r }); cancel == nil {
		n.t.Fatalf("no worker took the activity of %q", instance)
	}
	synctest.Wait()
	return ended, cancel
}

func (n *testNode) complete(instance, token string) {
	m := &durabletask.ActivityResponse{InstanceId: instance}
	if err := n.pool.Answer(n.t.Context(), Answer{From: testCaller, Kind: history.ActivityWork, Token: token, Message: m}); err != nil {
		n.t.Fatal(err)
	}
}

// expectRunning checks how many items take a place of the workers.
func (n *testNode) expectRunning(want int) {
	n.t.Helper()
	synctest.Wait()
	got := 0
	for _, w := range n.pool.listHere(testCaller.Hub) {
		got += w.Running[history.OrchestratorWork] + w.Running[history.ActivityWork]
	}
	if got != want {
		n.t.Errorf("the workers have %d items, want %d", got, want)
	}
}

func expectNoItem(t *testing.T, items <-chan *durabletask.WorkItem) {
	t.Helper()
	synctest.Wait()
	select {
	case m := <-items:
		t.Errorf("the worker got %v, want nothing", m)
	default:
	}
}

func TestUnwantedItemsDoNotLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		items, _ := n.connect()
		n.attempt("blocks-the-stream", 0)

		results, cancel := n.attempt("canceled", 0)
		cancel()
		if r := <-results; r.Failure == nil || r.Failure.Type != history.FailureCanceled {
			t.Errorf("the canceled attempt ended with %+v", r)
		}
		leadership, lose := context.WithCancel(t.Context())
		n.executor.startSearch(leadership, testEpisode(), false, func(reply, error) {})
		n.expectRunning(2)
		lose()

		<-items
		expectNoItem(t, items)
		n.expectRunning(1)
	})
}

func TestWorkerKeepsAnAttemptAfterItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		items, _ := n.connect()
		results, _ := n.attempt("a", time.Minute)
		m := <-items
		if r := <-results; r.Failure == nil || r.Failure.Type != history.FailureTimeout || r.Ran != time.Minute {
			t.Errorf("the attempt ended with %+v, want a timeout after a minute", r)
		}
		n.expectRunning(1)
		n.complete("a", m.GetCompletionToken())
		n.expectRunning(0)
		if len(results) > 0 {
			t.Errorf("the attempt ended again, with %+v", <-results)
		}
	})
}

// The lease of an attempt that has timed out still holds its input.
func TestInputsCountUntilTheirLeasesEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		items, _ := n.connect()
		n.pool.mu.Lock()
		n.pool.links[testCaller.Hub][0].window.least = defaultItems
		n.pool.mu.Unlock()
		task := contract.ActivityTask{Attempt: contract.AttemptID{Hub: testCaller.Hub}, Input: make([]byte, 2<<20)}
		var last *durabletask.WorkItem
		for range maxLoadBytes / len(task.Input) {
			task.Attempt.TaskID++
			cancel := n.pool.TakeActivity(task, func(contract.ActivityResult, <-chan struct{}) {})
			last = <-items
			cancel()
		}
		if n.pool.TakeActivity(task, func(contract.ActivityResult, <-chan struct{}) {}) != nil {
			t.Error("the worker got more than its limit of bytes")
		}
		n.complete("", last.GetCompletionToken())
		n.attempt("after-an-answer", 0)
	})
}

// The stream of a frozen worker blocks, so its items stay in the queue.
func TestQueuedActivityBelongsToItsWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		n.connect()
		n.executor.startSearch(t.Context(), testEpisode(), true, func(reply, error) {}) // blocks the stream
		n.attempt("a", 0)
		if got := n.pool.Inspector.WorkerOf(t.Context(), testCaller.Hub, "a", history.Cause{Kind: history.WaitsForActivity, Task: new(int32)}); got == nil {
			t.Error("it has no worker")
		}
		if running := n.pool.RefuseActivities(); running != 1 {
			t.Errorf("a stop would wait for %d activities, want 1", running)
		}
	})
}

// A node that stops waits for its attempts.
func TestAttemptsEndWithTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		n.connect()
		sent, _ := n.attempt("sent", 0)
		unsent, _ := n.attempt("unsent", 0)
		n.stop()
		synctest.Wait()
		if len(sent) != 1 || len(unsent) != 1 {
			t.Errorf("the attempts have %d and %d results, want one each", len(sent), len(unsent))
		}
	})
}

func TestItemWaitsForAConfusableOneOnAnOlderStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		older, disconnect := n.connect()
		first, _ := n.attempt("a", 0)
		<-older
		disconnect()
		newer, _ := n.connect()
		second, _ := n.attempt("a", 0)
		expectNoItem(t, newer)

		n.complete("a", "")
		<-newer
		if len(first) != 1 || len(second) != 0 {
			t.Errorf("the attempts have %d and %d results, want only one for the first", len(first), len(second))
		}
	})
}

func TestWorkerThatTimedOutGetsActivitiesLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		frozen, _ := n.connect()
		n.attempt("first", 0) // a worker that has never sent a token would be disconnected at its timeout
		n.complete("first", (<-frozen).GetCompletionToken())
		ended := make(chan struct{})
		n.executor.startSearch(t.Context(), testEpisode(), true, func(reply, error) { close(ended) })
		<-frozen
		<-frozen // once more
		<-ended

		healthy, _ := n.connect()
		for _, instance := range []history.InstanceID{"a", "b", "c"} {
			n.attempt(instance, 0)
			expectNoItem(t, frozen)
		}
		<-healthy
	})
}

func TestActivityWaitsForItsGrace(t *testing.T) {
	for _, c := range []struct {
		dev           bool
		setting, want time.Duration
	}{{false, time.Second, 30 * time.Second}, {false, time.Minute, time.Minute}, {true, time.Second, time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			n := newTestNode(t)
			n.pool.cfg.Dev, n.pool.cfg.ActivityGrace = c.dev, c.setting
			items, disconnect := n.connect()
			results, _ := n.attempt("a", 0)
			<-items
			n.connect()
			disconnect()
			if r := <-results; !r.Lost || r.Ran != c.want {
				t.Errorf("%+v: the attempt ended with %+v, want it lost", c, r)
			}
		})
	}
}

// An SDK could not decode the item, and would lose its stream.
func TestActivityWithBinaryInputFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		items, _ := n.connect()
		results := make(chan contract.ActivityResult, 1)
		task := contract.ActivityTask{Attempt: contract.AttemptID{Hub: testCaller.Hub}, Name: "greet", Input: history.Payload("\xff")}
		n.pool.TakeActivity(task, func(r contract.ActivityResult, _ <-chan struct{}) { results <- r })
		expectNoItem(t, items)
		if r := <-results; r.Failure == nil || !strings.Contains(r.Failure.Message, `activity "greet"`) {
			t.Errorf("the attempt ended with %+v", r)
		}
	})
}

// Leaders answer an offer of room with the inputs of all activities that wait.
func TestOnlyActivitiesLeaveRoomForActivities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		offers := 0
		n.pool.cfg.Room = func() { offers++ }
		items, _ := n.connect()
		n.attempt("a", 0)
		activity := <-items
		n.pool.TakeActivity(contract.ActivityTask{Attempt: contract.AttemptID{Hub: "without-workers"}}, nil) // now somebody waits for room

		n.executor.startSearch(t.Context(), testEpisode(), true, func(reply, error) {})
		abandon := Answer{From: testCaller, Kind: history.OrchestratorWork, Token: (<-items).GetCompletionToken()}
		if err := n.pool.Answer(t.Context(), abandon); err != nil || offers != 0 {
			t.Errorf("after an episode: %d offers and %v, want none", offers, err)
		}
		if n.complete("a", activity.GetCompletionToken()); offers != 1 {
			t.Errorf("after an activity: %d offers, want 1", offers)
		}
	})
}

// A leader's loop calls these, so they must not copy large payloads.
func TestLargePayloadsAreNotCopiedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		n.connect()
		n.attempt("blocks-the-stream", 0)
		large := make([]byte, 3<<20)
		req := contract.EpisodeRequest{
			Key: contract.ExecutionKey{Hub: testCaller.Hub}, Worker: &history.WorkerState{},
			Arrived: []history.Event{{Body: &history.TaskCompleted{Result: large}}},
		}
		n.executor.kept.put(newExecution(req.Key, 0))

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		cancel := n.pool.TakeActivity(contract.ActivityTask{Attempt: contract.AttemptID{Hub: testCaller.Hub}, Input: large}, func(contract.ActivityResult, <-chan struct{}) {})
		started := n.executor.StartEpisode(t.Context(), req, func(history.Episode, error) {})
		runtime.ReadMemStats(&after)
		if cancel == nil || started {
			t.Errorf("activity taken: %v, episode started: %v; want only the activity", cancel != nil, started)
		}
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated >= uint64(len(large)) {
			t.Errorf("allocated %d bytes, want less than one payload of %d", allocated, len(large))
		}
	})
}
