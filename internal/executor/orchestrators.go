package executor

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batch"
	"github.com/reprise-run/reprise/internal/blobs"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/fairclock"
	"github.com/reprise-run/reprise/internal/memory"
)

// Options configure [Orchestrators], [Activities] and [Entities]. Zero values mean the
// defaults.
type Options struct {
	// Node is the name of this node or Go worker.
	Node string
	// Release is the name of the release of the code. If it is empty, episodes record no [history.Build].
	Release string
	// InWorker says that the code runs in a Go worker. It changes only the texts of errors.
	InWorker bool
	// TurnLimit is how long user code may run without yielding before it is logged as
	// stuck. The default is 10 seconds.
	TurnLimit time.Duration
	// KeptExecutions limits how many executions stay in memory between episodes. The default is 10,000. Without
	// Memory, it is less if they would need more than an eighth of Go's memory limit. A negative number keeps
	// only those that wait for the commit before a local activity.
	KeptExecutions int
	// KeptBytes limits the memory of these executions. The default is their share of Memory, or else 16 KiB for each
	// of KeptExecutions.
	KeptBytes int64
	// Memory is the budget of the node. The zero value has no limits.
	Memory memory.Budget
	// Blobs returns where activities write and read blobs. Nil: they cannot.
	Blobs func() blobs.Store
	// QueryLimit is how long a query may take. The default is 10 seconds.
	QueryLimit time.Duration
	// Dev is true while a debugger may stop the process. Then such pauses count towards no time limit. Nil: no.
	Dev *atomic.Bool
	// Logger gets reports of stuck code. The default is slog.Default.
	Logger *slog.Logger
}

// keptBytesEach is the memory for a kept execution with a history of a few kilobytes.
const keptBytesEach = 16 << 10

// maxOnlyPaused is how many paused executions stay in memory if no others do.
const maxOnlyPaused = 1024

// host returns the word for the process that runs the code.
func (o *Options) host() string {
	if o.InWorker {
		return "worker"
	}
	return "node"
}

// timer is a [time.Timer] or a [fairclock.Timer].
type timer interface {
	Stop() bool
	Reset(time.Duration) bool
}

// afterFunc calls f when a time limit of user code is over.
func (o *Options) afterFunc(limit time.Duration, f func()) timer {
	if o.Dev.Load() {
		return fairclock.AfterFunc(limit, f)
	}
	return time.AfterFunc(limit, f)
}

func (o *Options) fill() {
	if o.Dev == nil {
		o.Dev = new(atomic.Bool)
	}
	if o.TurnLimit <= 0 {
		o.TurnLimit = 10 * time.Second
	}
	if o.Memory.Executions > 0 {
		o.KeptExecutions, o.KeptBytes = cmp.Or(o.KeptExecutions, 10_000), cmp.Or(o.KeptBytes, o.Memory.Executions)
	}
	if o.KeptExecutions == 0 {
		o.KeptExecutions = int(min(10_000, debug.SetMemoryLimit(-1)/8/keptBytesEach))
	}
	if o.KeptBytes <= 0 {
		o.KeptBytes = keptBytesEach * int64(max(o.KeptExecutions, 0))
	}
	if o.QueryLimit <= 0 {
		o.QueryLimit = 10 * time.Second
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
}

// Orchestrators runs the orchestrators of a registry. It implements leader.Executor.
type Orchestrators struct {
	registry   *reprise.Registry
	options    Options
	build      history.Build
	activities *Activities // for local activities
	watch      *watch
	heap       *memory.Heap
	misses     atomic.Uint64 // episodes that replayed a history
	useKeys    sync.Map      // the names of the local activities that have asked for their key

	mu        sync.Mutex // guards the fields below
	kept      *cache
	hits      uint64              // episodes that continued a kept execution
	busy      map[execution]*turn // executions whose code runs
	unloading map[*turn]struct{}  // executions whose deferred functions run
	labels    uint64              // last used label for goroutines
	closed    bool
}

// execution identifies an execution without the leadership. An execution never runs twice
// at the same time in one process.
type execution struct {
	hub       history.TaskHub
	instance  history.InstanceID
	execution history.ExecutionID
}

func executionOf(key contract.ExecutionKey) execution {
	return execution{key.Hub, key.Instance, key.Execution}
}

// NewOrchestrators returns an executor for the registry's orchestrators.
func NewOrchestrators(registry *reprise.Registry, options Options) *Orchestrators {
	options.fill()
	kept := newCache(options.KeptExecutions, options.KeptBytes)
	if options.KeptExecutions < 0 {
		kept = newCache(maxOnlyPaused, cmp.Or(options.KeptBytes, maxOnlyPaused*keptBytesEach))
	}
	return &Orchestrators{
		registry:   registry,
		options:    options,
		build:      nextBuild(options.Release),
		activities: NewActivities(registry, options),
		watch:      newWatch(options),
		heap:       options.Memory.Heap,
		kept:       kept,
		busy:       make(map[execution]*turn),
		unloading:  make(map[*turn]struct{}),
	}
}

// AbandonedLocals is [Activities.Abandoned] for local activities.
func (e *Orchestrators) AbandonedLocals() int { return e.activities.Abandoned() }

// Episode implements leader.Executor. It returns when the user's code yields, however
// long that takes, because Go cannot stop it. Code that takes longer than
// [Options.TurnLimit] is logged. If ctx is done when the code yields, the outcome is
// discarded and the execution is not kept.
func (e *Orchestrators) Episode(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error) {
	if req.OnlyCheck {
		return e.check(ctx, req)
	}
	s, err := e.setupOf(ctx, &req)
	if err != nil {
		return history.Episode{}, err
	}
	if s.differs {
		return e.setUp(ctx, req, s)
	}
	program, err := e.registry.OrchestratorOf(req.Name, req.Version)
	if err != nil {
		return history.Episode{}, fmt.Errorf("%w: %w", contract.ErrUnbound, err)
	}
	episode, err := e.episodeOf(ctx, req, program)
	episode.Setup = s.told
	return episode, err
}

func (e *Orchestrators) episodeOf(ctx context.Context, req contract.EpisodeRequest, program engine.Program) (history.Episode, error) {
	t, kept, err := e.begin(ctx, req)
	if err != nil {
		return history.Episode{}, err
	}
	var episode history.Episode
	if kept != nil {
		episode, err = e.run(ctx, t, kept, req)
	} else {
		kept = e.load(t, program)
		labelled(t.label, func() {
			if err = e.replay(ctx, kept, &req); err == nil {
				episode, err = e.run(ctx, t, kept, req)
			}
		})
	}
	e.end(ctx, t, kept, err)
	return episode, e.reportPanic(&req, asCodecError(err))
}

// run runs an episode.
func (e *Orchestrators) run(ctx context.Context, t *turn, kept *keptExecution, req contract.EpisodeRequest) (history.Episode, error) {
	if err := e.checkKeys(req.Arrived); err != nil {
		return history.Episode{}, err
	}
	if req.Kept != nil && !kept.knowsRewind {
		decisions, err := req.Kept(ctx)
		if err != nil {
			return history.Episode{}, err
		}
		kept.code.SetKept(decisions)
		kept.knowsRewind = true
		for _, d := range decisions {
			kept.rewindBytes += int64(len(d.Input)+len(d.Outcome)) + pendingBytes
		}
	}
	kept.code.SetFormatLevel(req.FormatLevel)
	kept.code.LetFail(req.LetFail)
	kept.code.RefuseStart(req.TooLarge)
	kept.code.RequireLocalApproval(req.Guarded)
	kept.code.SetNewFields(req.NewFields)
	kept.code.SetOverrun(req.Overrun)
	kept.code.SetLocalRunner(e.locals(ctx, t, kept, req))
	if reserve := req.Reserve; reserve != nil {
		kept.code.OnGrowth(func(bytes int) {
			t.reserves.Store(true)
			defer t.reserves.Store(false)
			reserve(bytes)
		})
	}
	episode, err := kept.code.Run(req.Arrived)
	kept.code.OnGrowth(nil)
	kept.code.SetLocalRunner(nil) // it holds the request with its payloads
	if err != nil {
		return history.Episode{}, err
	}
	if episode.Empty(req.Arrived) {
		return episode, nil // it is not recorded
	}
	kept.episodes, kept.paused = req.Episodes+1, episode.Paused()
	e.heap.Received(kept.note(recorded(req.Arrived, episode)) + kept.note(episode.Decided))
	return episode, nil
}

// recorded returns the events of an episode without those that a pause gives back, which arrive again.
func recorded(arrived []history.Event, episode history.Episode) []history.Event {
	for _, u := range episode.Unrecorded {
		if u.Failure == nil {
			return arrived[:u.Index+1]
		}
	}
	return arrived
}

// load creates an execution.
func (e *Orchestrators) load(t *turn, program engine.Program) *keptExecution {
	grown := func(h *engine.Handle) (history.Payload, *history.Failure) {
		batch.GrowStack()
		return program(h)
	}
	code := engine.New(grown, engine.Identity{Hub: t.key.Hub, Instance: t.key.Instance, Execution: t.key.Execution})
	code.SetBuild(e.build)
	code.OnForeignUse(func(text, stack string) {
		e.options.Logger.Error("an orchestration was used on the wrong goroutine: "+strings.TrimPrefix(text, "reprise: "),
			"taskhub", t.key.Hub, "instance", t.key.Instance, "name", t.name, "stack", stack)
	})
	return &keptExecution{key: t.key, name: t.name, label: t.label, code: code}
}

// begin waits until the execution is idle, and marks it as busy. It returns the kept
// execution if there is one and it has seen exactly the episodes that the request names.
func (e *Orchestrators) begin(ctx context.Context, req contract.EpisodeRequest) (*turn, *keptExecution, error) {
	id := executionOf(req.Key)
	e.mu.Lock()
	defer e.mu.Unlock()
	if k := e.kept.byKey[req.Key]; req.Tentative && (k == nil || e.busy[id] != nil || !k.mayRunAhead(&req)) {
		return nil, nil, contract.ErrNotKept
	}
	awaitTurn(ctx, &e.mu, e.busy, id)
	if e.closed {
		return nil, nil, errClosed
	}
	if ctx.Err() != nil {
		return nil, nil, ctx.Err()
	}
	kept := e.kept.take(req.Key)
	if kept != nil && !kept.isAsExpected(&req) {
		e.unloadLocked(kept)
		kept = nil
	}
	t := &turn{key: req.Key, name: req.Name, mark: req.Marks.Next, since: time.Now()}
	if kept != nil {
		e.hits++
		t.label = kept.label
	} else {
		e.labels++
		t.label = strconv.FormatUint(e.labels, 10)
	}
	e.busy[id] = t
	e.watch.begin(t)
	return t, kept, nil
}

// end marks the execution as idle. It keeps the execution if that can continue and the
// outcome of its episode is used. Otherwise the execution would be ahead of its recorded
// history.
func (e *Orchestrators) end(ctx context.Context, t *turn, kept *keptExecution, err error) {
	weight := e.weightFor(kept)
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.busy, executionOf(t.key))
	e.watch.end(t)
	t.end()
	e.keepLocked(t, kept, weight, err == nil && !kept.code.Ended() && ctx.Err() == nil)
}

// weightFor returns the weight of payloads with which the cache takes an execution. It looks at the heap only if
// that may matter. Call it without mu, because it may wait for the garbage collector.
func (e *Orchestrators) weightFor(kept *keptExecution) int64 {
	if e.kept.payloads.Load()+kept.mayHold() <= e.options.KeptBytes/8 {
		return 1
	}
	return e.heap.Weight()
}

// keepLocked keeps an execution if it is useful, and otherwise unloads it. Call with mu held.
func (e *Orchestrators) keepLocked(t *turn, kept *keptExecution, weight int64, useful bool) {
	if !useful || t.abandoned || e.closed || e.options.KeptExecutions < 0 && !kept.paused {
		e.unloadLocked(kept)
		return
	}
	kept.mark, kept.ran = t.mark, kept.ran+time.Since(t.since)
	for _, out := range e.kept.put(kept, weight) {
		e.unloadLocked(out)
	}
}

// Forget implements leader.Executor.
func (e *Orchestrators) Forget(key contract.ExecutionKey) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if t := e.busy[executionOf(key)]; t != nil && t.key == key {
		t.abandoned = true
	}
	if kept := e.kept.take(key); kept != nil {
		e.unloadLocked(kept)
	}
}

// ForgetEpoch implements leader.Executor.
func (e *Orchestrators) ForgetEpoch(partition uint32, epoch uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, t := range e.busy {
		if t.key.Partition == partition && t.key.Epoch == epoch {
			t.abandoned = true
		}
	}
	for _, kept := range e.kept.takeEpoch(partition, epoch) {
		e.unloadLocked(kept)
	}
}

// Kept describes the executions in memory.
type Kept struct {
	Executions int
	Bytes      int64  // approximate memory
	Hits       uint64 // episodes that continued one of them
	Misses     uint64 // episodes that had to replay a history
}

// Kept returns the present figures.
func (e *Orchestrators) Kept() Kept {
	e.mu.Lock()
	defer e.mu.Unlock()
	return Kept{len(e.kept.byKey), e.kept.bytes(), e.hits, e.misses.Load()}
}

// Stuck lists code that does not yield, the longest first. It is slow, because it inspects all
// goroutines of the process.
func (e *Orchestrators) Stuck() []Stuck { return e.watch.stuck() }

// CountStuck returns how many executions have code that does not yield. It is fast.
func (e *Orchestrators) CountStuck() int { return len(e.watch.late()) }

// Close refuses further requests, unloads all executions, and waits until no user code runs
// or ctx is done.
func (e *Orchestrators) Close(ctx context.Context) error {
	e.mu.Lock()
	e.closed = true
	for _, kept := range e.kept.takeAll() {
		e.unloadLocked(kept)
	}
	var running []ending
	for _, t := range e.busy {
		t.abandoned = true
		running = append(running, t.ending())
	}
	for t := range e.unloading {
		running = append(running, t.ending())
	}
	e.watch.close()
	e.mu.Unlock()
	return waitForAll(ctx, running)
}

// unloadLocked ends an execution. Deferred functions of its code run in the background,
// without any effect on the orchestration. Call with mu held.
func (e *Orchestrators) unloadLocked(kept *keptExecution) {
	e.heap.Released(kept.mayHold())
	if kept.local != nil {
		kept.local.drop()
	}
	if kept.code.Returned() {
		kept.code.Close() // it runs no code now
		return
	}
	t := &turn{key: kept.key, name: kept.name, since: time.Now(), label: kept.label, unloading: true}
	e.unloading[t] = struct{}{}
	e.watch.begin(t)
	go func() {
		// Close may end this goroutine.
		defer func() {
			e.mu.Lock()
			defer e.mu.Unlock()
			delete(e.unloading, t)
			e.watch.end(t)
			t.end()
		}()
		kept.code.Close()
	}()
}
