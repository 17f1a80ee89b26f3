package leader

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// readers answers questions about instances on the goroutines of the callers, without the loop
// where possible.
type readers struct {
	cfg     Config
	epoch   uint64
	inputs  *inputQueue
	running chan struct{}   // closed when the loop begins
	ctx     context.Context // of the leadership; set before running is closed
	ended   chan struct{}   // closed when the loop has ended

	// wholeHistory has an element while a forecast holds a whole history in memory.
	wholeHistory chan struct{}

	state    stateReader
	waiters  waiters
	watchers watchers
	streams  watchers // calls of [Leader.ReadStream] that wait
	tails    streamTails
	replies  replies
	slowRuns sync.Map                     // InstanceRef → time.Time: since when episodes run that do not yield
	queues   atomic.Pointer[queueReports] // nil: no queue is behind
	attempts runningAttempts
	held     heldActivities
	workload workloadReader
	awaited  atomic.Pointer[awaitedHubs] // nil until the survey has ended
	inFreeze atomic.Bool                 // from the beginning of a freeze until the thaw

	permitQueues sync.Map // permitKey → permitQueueView
	memoryWaits  sync.Map // InstanceRef → time.Time: since when instances wait for memory
}

func newReaders(cfg Config, inputs *inputQueue, applied state.Applied) readers {
	return readers{
		cfg: cfg, epoch: cfg.Log.Epoch(), inputs: inputs,
		running: make(chan struct{}), ended: make(chan struct{}), wholeHistory: make(chan struct{}, 1),
		state:    stateReader{applied: applied},
		waiters:  waiters{by: make(map[api.InstanceRef][]*waiter), limit: cfg.Limits.Waiters},
		watchers: watchers{by: make(map[partition.Owner]*watched), limit: cfg.Limits.Watchers},
		streams:  watchers{by: make(map[partition.Owner]*watched), limit: cfg.Limits.Watchers},
		replies:  replies{waiters: make(map[api.InstanceRef][]*replyWaiter), limit: cfg.Limits.Waiters},
		attempts: runningAttempts{by: make(map[contract.AttemptID]runningAttempt)},
	}
}

// begin lets the readers read. ctx is that of the leadership.
func (rd *readers) begin(ctx context.Context) {
	rd.ctx = ctx
	close(rd.running)
}

// confirm is the read check. It waits until the loop runs, and returns nil if this replica led
// the partition at some moment after the call began. Then the applied state has everything that
// any caller was told before.
func (rd *readers) confirm(ctx context.Context) error {
	select {
	case <-rd.running:
	case <-ctx.Done():
		return ctx.Err()
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(rd.ctx, cancel)
	defer stop()
	err := rd.cfg.Log.Confirm(ctx)
	switch {
	case rd.ctx.Err() != nil:
		return api.ErrNotLeading
	case err != nil && !errors.Is(err, ctx.Err()): // ctx may have ended, too: a node that stops ends both
		return fmt.Errorf("%w: %w", api.ErrNotLeading, err)
	}
	return err
}

// readConfirmed calls fn with a snapshot that has everything that was committed before the call.
func (rd *readers) readConfirmed(ctx context.Context, fn func(partition.Reader) error) error {
	if err := rd.confirm(ctx); err != nil {
		return err
	}
	return rd.state.readSnapshot(fn)
}

// stateReader reads the applied state, but only during the leadership: afterwards the state may be
// closed.
type stateReader struct {
	applied state.Applied
	reads   sync.WaitGroup // unlike a lock, it lets virtual time pass while the end waits for a slow disk
	gate    sync.RWMutex   // held for reading while a read is added
	ended   bool           // protected by gate
}

// read calls fn with the applied state, or returns [api.ErrNotLeading]. Entries may be applied
// while fn runs, so whatever needs more than one row uses [stateReader.readSnapshot].
func (r *stateReader) read(fn func(partition.Reader) error) error {
	r.gate.RLock()
	if r.ended {
		r.gate.RUnlock()
		return api.ErrNotLeading
	}
	r.reads.Add(1)
	r.gate.RUnlock()
	defer r.reads.Done()
	return surviving(func() error { return fn(r.applied) }, func() string { return "a read of the state" })
}

// readSnapshot calls fn with a snapshot of the applied state, or returns [api.ErrNotLeading].
func (r *stateReader) readSnapshot(fn func(partition.Reader) error) error {
	return r.read(func(partition.Reader) (err error) {
		s := &state.Snapshot{State: r.applied}
		defer func() { err = errors.Join(err, s.Close()) }()
		return fn(s)
	})
}

// end waits for the reads in progress and refuses new ones.
func (r *stateReader) end() {
	r.gate.Lock()
	r.ended = true
	r.gate.Unlock()
	r.reads.Wait()
}

// askLoop gives the loop a request, and waits for the value with which it answers.
func askLoop[T any](ctx context.Context, l *Leader, request input, answer <-chan T) (value T, err error) {
	if err := l.loop.inputs.push(request, requestInputs); err != nil {
		return value, err
	}
	return receive(ctx, answer, l.loop.readers.ended)
}

// receive waits for a value from the loop. A value that was sent before the leadership ended
// still counts.
func receive[T any](ctx context.Context, from <-chan T, ended <-chan struct{}) (value T, err error) {
	select {
	case value = <-from:
		return value, nil
	case <-ctx.Done():
		return value, ctx.Err()
	case <-ended:
	}
	select {
	case value = <-from:
		return value, nil
	default:
		return value, api.ErrNotLeading
	}
}
