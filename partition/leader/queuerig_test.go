package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// queueRig is a leader with attempts that wait, in a synctest bubble. It is its executor and its nodes, too.
type queueRig struct {
	instantExecutor
	instantNodes
	t       *testing.T
	cfg     Config
	state   *pebble.DB
	scratch *pebble.DB
	epoch   uint64
	stop    func()

	mu      sync.Mutex // guards all below
	plans   map[history.InstanceID][]*history.TaskScheduled
	room    map[string]int // by name; no node binds a name that is missing
	refuses bool           // the nodes seem to have room, and refuse
	asked   int            // calls of the dispatcher
	offered int            // of these: with an input
	given   []contract.ActivityTask
}

// withQueueRig runs a test. The nodes bind "step", and have no room.
func withQueueRig(t *testing.T, cfg Config, test func(*queueRig)) {
	synctest.Test(t, func(t *testing.T) {
		b := &queueRig{
			t: t, cfg: cfg, state: openCachedState(t), scratch: openCachedState(t),
			plans: map[history.InstanceID][]*history.TaskScheduled{}, room: map[string]int{"step": 0},
		}
		defer func() {
			b.stop()
			if n := b.scratchRows(); n > 0 {
				t.Errorf("the leader has left %d scratch rows", n)
			}
			if err := errors.Join(b.state.Close(), b.scratch.Close()); err != nil {
				t.Error(err)
			}
		}()
		b.lead()
		test(b)
	})
}

// openCachedState returns a store that reads about as fast as a node's when it has many rows.
func openCachedState(t *testing.T) *pebble.DB {
	options := &pebble.Options{CacheSize: 128 << 20}
	options.Levels[0].FilterPolicy = bloom.FilterPolicy(10)
	return openStateWith(t, options)
}

// lead ends the leadership, if there is one, and begins the next. The nodes forget their attempts.
func (b *queueRig) lead() {
	if b.stop != nil {
		b.stop()
	}
	b.epoch++
	cfg, prefix := b.cfg, []byte{byte(b.epoch)}
	cfg.Partition, cfg.Log, cfg.Executor, cfg.Dispatcher = 7, newFakeLog(b.state, b.epoch), cmp.Or[Executor](cfg.Executor, b), b
	cfg.Scratch = func() (*pebble.DB, []byte) { return b.scratch, prefix }
	l := New(cfg)
	b.leader = l
	ctx, cancel := context.WithCancel(b.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := l.Run(ctx); !errors.Is(err, context.Canceled) {
			b.t.Errorf("the leader ended: %v", err)
		}
	})
	b.stop = func() { cancel(); running.Wait() }
	b.pass(time.Millisecond)
}

// pass lets simulated time pass.
func (b *queueRig) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (b *queueRig) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
	b.pass(time.Millisecond)
}

// start starts an instance that schedules activities, and never ends.
func (b *queueRig) start(id string, tasks ...*history.TaskScheduled) {
	b.t.Helper()
	b.locked(func() { b.plans[ref(id).ID] = tasks })
	_, err := b.leader.Start(b.t.Context(), api.StartRequest{Instance: ref(id), Name: "plan", Execution: "x"})
	b.must(err)
}

// steps returns n activities with the name "step".
func (b *queueRig) terminate(in api.InstanceRef) {
	b.t.Helper()
	_, err := b.leader.Terminate(b.t.Context(), api.TerminateRequest{Instance: in})
	b.must(err)
}

func steps(n int, priority int32, key string) (all []*history.TaskScheduled) {
	for range n {
		all = append(all, &history.TaskScheduled{Name: "step", Options: &history.TaskOptions{Priority: priority, FairnessKey: key}})
	}
	return all
}

func (b *queueRig) locked(fn func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	fn()
}

// free gives an activity room for n attempts, and returns those that begin at once, as "instance#task".
func (b *queueRig) free(name string, n int) []string {
	b.locked(func() { b.room[name], b.given = n, nil })
	b.leader.CapacityFreed()
	b.pass(time.Millisecond)
	b.locked(func() { b.room[name] = 0 })
	return b.begun()
}

func (b *queueRig) begun() (all []string) {
	b.locked(func() {
		for _, task := range b.given {
			all = append(all, fmt.Sprintf("%s#%d", task.Attempt.Instance, task.Attempt.TaskID))
		}
	})
	return all
}

// expect gives room for the attempts that are to begin next.
func (b *queueRig) expect(want string) {
	b.t.Helper()
	if got := strings.Join(b.free("step", len(strings.Fields(want))), " "); got != want {
		b.t.Fatalf("began %.300s, want %.300s", got, want)
	}
}

func (b *queueRig) scratchRows() (n int) {
	if err := (state.Applied{Reader: b.scratch}).Scan(nil, nil, func(_, _ []byte) bool { n++; return true }); err != nil {
		b.t.Error(err)
	}
	return n
}

func (b *queueRig) Episode(_ context.Context, req contract.EpisodeRequest) (ep history.Episode, _ error) {
	b.locked(func() {
		for id, task := range b.plans[req.Key.Instance] {
			ep.Decided = append(ep.Decided, history.Event{ID: int32(id), Body: task})
		}
		delete(b.plans, req.Key.Instance)
	})
	return ep, nil
}

func (b *queueRig) Dispatch(task contract.ActivityTask) (taken bool) {
	b.locked(func() {
		b.asked++
		b.offered++
		if taken = b.room[task.Name] > 0 && !b.refuses; taken {
			b.room[task.Name]--
			b.given = append(b.given, task)
		}
	})
	return taken
}

func (b *queueRig) HasRoom(w history.Work, _ *history.TaskOptions, attempts int) (has bool) {
	b.locked(func() { b.asked, has = b.asked+1, b.room[w.Name] >= attempts })
	return has
}

func (b *queueRig) Obstacle(w history.Work, _ *history.TaskOptions) (err error) {
	b.locked(func() {
		b.asked++
		if room, bound := b.room[w.Name]; !bound {
			err = ErrNoNode
		} else if room == 0 {
			err = ErrLimited
		}
	})
	return err
}
