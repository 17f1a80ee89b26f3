package executor

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batch"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/private"
)

// Entities runs the entities of a registry. It implements leader.EntityExecutor. It needs
// nothing from earlier runs, because each request has the state.
type Entities struct {
	registry *reprise.Registry
	options  Options
	watch    *watch
	panics   panicLog

	mu     sync.Mutex       // guards the fields below
	busy   map[entity]*turn // runs
	labels uint64           // the last label given to a run's goroutines
	closed bool
}

// entity identifies an entity without the leadership and the execution. An entity never
// runs twice at the same time in one process.
type entity struct {
	hub history.TaskHub
	id  history.InstanceID
}

func entityOf(key contract.ExecutionKey) entity { return entity{key.Hub, key.Instance} }

// NewEntities returns an executor for the registry's entities.
func NewEntities(registry *reprise.Registry, options Options) *Entities {
	options.fill()
	return &Entities{
		registry: registry, options: options, watch: newWatch(options), busy: make(map[entity]*turn),
		panics: panicLog{log: options.Logger, codec: registry.Codec(), places: make(map[string]bool)},
	}
}

// Names returns the sorted names of the entities.
func (e *Entities) Names() []string { return e.registry.Entities() }

// Operations implements leader.EntityExecutor. It returns when the user's code has returned,
// however long that takes. When ctx is done, it begins no further operations.
func (e *Entities) Operations(ctx context.Context, req contract.EntityRequest) (history.Batch, error) {
	code, ok := e.registry.Entity(req.Name)
	if !ok {
		return history.Batch{}, contract.ErrUnbound
	}
	calls := make([]operation, len(req.Operations))
	for i, event := range req.Operations {
		var err error
		if calls[i], err = operationOf(event); err != nil {
			return history.Batch{}, fmt.Errorf("run entity %q: %w", req.Key.Instance, err)
		}
	}
	t, err := e.begin(ctx, req)
	if err != nil {
		return history.Batch{}, err
	}
	defer e.end(t)
	run := code.Begin(reprise.EntityInfo{
		Hub: req.Key.Hub, Entity: req.Key.Instance, Execution: req.Key.Execution, Now: req.Now, NextID: req.NextID, Full: req.Full,
		Fit: req.Fit, Older: req.Older, ParksPanics: req.ParksPanics,
	}, req.State)
	for ctx.Err() == nil && run.Done() < len(calls) && !run.Full() {
		operate(ctx, t.label, run, calls)
	}
	if err := ctx.Err(); err != nil {
		return history.Batch{}, err
	}
	outcome := run.Batch()
	if unfit := run.Unfit(); unfit != nil && len(outcome.Results) == 0 {
		return history.Batch{}, asCodecError(unfit)
	}
	if p := run.Panicked(); p != nil && len(outcome.Results) == 0 {
		return history.Batch{}, e.reportPanic(&req, calls[0].name, p)
	}
	for i, r := range outcome.Results {
		if r.Failure != nil && calls[i].signal {
			e.options.Logger.Warn("a signaled operation failed", "taskhub", string(req.Key.Hub),
				"entity", string(req.Key.Instance), "operation", calls[i].name, private.FailureAttr(r.Failure))
		}
	}
	return outcome, nil
}

// operate runs operations on a new goroutine until all are done, or the run is full. It also
// returns if an operation has ended the goroutine.
func operate(ctx context.Context, label string, run *reprise.EntityRun, calls []operation) {
	over := make(chan struct{})
	go func() {
		defer close(over)
		batch.GrowStack()
		labelled(label, func() {
			for n := run.Done(); n < len(calls) && !run.Full() && ctx.Err() == nil; n++ {
				run.Do(calls[n].name, calls[n].trace, calls[n].input)
			}
		})
	}()
	<-over
}

// operation is a call of an operation.
type operation struct {
	name   string
	trace  history.Trace
	input  history.Payload
	signal bool
}

func operationOf(e history.Event) (operation, error) {
	switch b := e.Body.(type) {
	case *history.EntityOperationSignaled:
		return operation{b.Operation, b.Trace, b.Input, true}, nil
	case *history.EntityOperationCalled:
		return operation{b.Operation, b.Trace, b.Input, false}, nil
	}
	return operation{}, fmt.Errorf("%s is not an operation", history.Describe(e))
}

// begin waits until the entity is not busy, and marks it busy.
func (e *Entities) begin(ctx context.Context, req contract.EntityRequest) (*turn, error) {
	id := entityOf(req.Key)
	e.mu.Lock()
	defer e.mu.Unlock()
	awaitTurn(ctx, &e.mu, e.busy, id)
	if e.closed {
		return nil, errClosed
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	e.labels++
	t := &turn{key: req.Key, name: req.Name, since: time.Now(), label: "entity " + strconv.FormatUint(e.labels, 10)}
	e.busy[id] = t
	e.watch.begin(t)
	return t, nil
}

// end marks the entity as not busy.
func (e *Entities) end(t *turn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.busy, entityOf(t.key))
	e.watch.end(t)
	t.end()
}

// Stuck lists operations that do not end, the longest first. It is slow, because it
// inspects all goroutines of the process.
func (e *Entities) Stuck() []Stuck { return e.watch.stuck() }

// Close refuses further requests, and waits until no user code runs or ctx is done.
func (e *Entities) Close(ctx context.Context) error {
	e.mu.Lock()
	e.closed = true
	var running []ending
	for _, t := range e.busy {
		running = append(running, t.ending())
	}
	e.watch.close()
	e.mu.Unlock()
	return waitForAll(ctx, running)
}
