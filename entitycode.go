package reprise

import (
	crand "crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/fields"
	"github.com/reprise-run/reprise/internal/reason"
)

// DeleteOperation is the operation that every entity has. It deletes the entity, unless a
// function is bound to that name.
const DeleteOperation = "delete"

// ErrNoOperation says that no node binds a function to the operation. Before it fails, the
// operation waits for such a node; see cluster.Config.OperationWait.
var ErrNoOperation = NewError("reprise.no_operation", "the entity has no such operation")

// EntityCode is the bound code of a kind of entity. Nodes use it to run operations.
type EntityCode struct {
	name   string
	codec  Codec
	logger *slog.Logger
	around []EntityInterceptor // outermost first
	state  reflect.Type
	shape  codecs.Shape
	fields *fieldCheck
	fits   func(state any) error // checks a state for code in another language; nil: there is none
	what   string                // names the state in errors
	// decode and encode convert the state between a payload and a pointer to its type.
	decode     func(history.Payload) (any, error)
	encode     func(any) (history.Payload, error)
	plan       *fields.Plan // copies the state; nil if only the codec can
	recent     *recentStates
	operations map[string]OperationHandler // by name in lower case
}

func newEntityCode[State any](r *Registry, name string) *EntityCode {
	what := fmt.Sprintf("state of entity %q", name)
	return &EntityCode{
		name: name, codec: r.codec, logger: r.logger, around: r.aroundEntities, state: reflect.TypeFor[State](), operations: map[string]OperationHandler{},
		shape: codecs.ShapeOf(reflect.TypeFor[State]()), fields: newFieldCheck(r, reflect.TypeFor[State](), what), what: what,
		decode: func(p history.Payload) (any, error) {
			s, err := DecodePayload[State](r.codec, what, p)
			return &s, err
		},
		encode: func(s any) (history.Payload, error) { return encodeState(r.codec, what, *s.(*State)) },
		plan:   copyingPlan[State](r.codec), recent: new(recentStates),
	}
}

// EntityInfo describes the entity that a run is for.
type EntityInfo struct {
	Hub       history.TaskHub
	Entity    history.InstanceID
	Execution history.ExecutionID // changes when the entity is deleted and created again
	Now       time.Time
	NextID    int32 // the ID of its next decision
	// Full has the entities whose inboxes are full, sorted.
	Full []history.InstanceID
	// Fit says which operations the run leaves to other code; see [EntityRun.Unfit].
	Fit history.Fit
	// Older says that a newer release has written the state. Unless Fit is [history.FitAny], the run leaves
	// an operation to other code if it would lose fields of that release.
	Older bool
	// ParksPanics says that an operation which panics gets no result; see [EntityRun.Panicked]. Otherwise it fails.
	ParksPanics bool
}

// EntityRun runs operations of one entity, one after the other. Each one gets a state of its own, equal to a
// freshly decoded one, so it sees the same in a long run as alone. It is not safe for concurrent use.
type EntityRun struct {
	code     *EntityCode
	info     EntityInfo
	state    *entityState // after the operations that have results
	whole    *entityState // the last version of which the code was found to know all fields
	value    any          // pointer to a decoded state that no operation has seen; nil: there is none
	unfit    *history.UnfitError
	panicked *OperationPanic
	batch    history.Batch // its State is from before the run
	bytes    int           // size of the results, and of what is sent
	// rewritten is set once this code has encoded the state.
	rewritten bool
	// deletes is set by an operation that deletes the entity. The leader must see that, so no other one follows.
	deletes bool
	// outage is the transient error that the last operation has met.
	outage *codecs.Error
}

// Begin begins a run. state is nil if the entity does not exist.
func (c *EntityCode) Begin(info EntityInfo, state history.Payload) *EntityRun {
	return &EntityRun{code: c, info: info, state: c.recent.find(entityAddress{info.Hub, info.Entity}, state), batch: history.Batch{State: state}}
}

// Done returns how many operations have a result.
func (r *EntityRun) Done() int { return len(r.batch.Results) }

// Batch returns the outcome of the operations so far. It may have to encode the state.
func (r *EntityRun) Batch() history.Batch {
	state, err := r.code.payload(r.state)
	if err != nil { // only a bug in [fields.Plan.Copy] leads here; the operations wait, and nothing is lost
		r.unfit = &history.UnfitError{Kind: history.UnfitState, Failure: FailureOf(r.code.codec, err)}
		return history.Batch{State: r.batch.State}
	}
	r.code.recent.add(entityAddress{r.info.Hub, r.info.Entity}, *r.state)
	batch := r.batch
	batch.State = state
	return batch
}

// Full reports whether the run should end, because it has much to record, deletes the entity, is [EntityRun.Unfit] or has [EntityRun.Panicked].
func (r *EntityRun) Full() bool {
	return r.bytes >= maxRunBytes || len(r.batch.Decided) >= maxSent || r.unfit != nil || r.panicked != nil || r.deletes
}

// Unfit says why the last operation has no result: the code does not fit it as well as [EntityInfo].Fit
// demands. It returns nil if all operations have results.
func (r *EntityRun) Unfit() *history.UnfitError { return r.unfit }

// OperationPanic is the panic of an operation that waits for other code.
type OperationPanic struct {
	Failure *history.Failure
	// Sites are the innermost source lines of the user's code ("file.go:12"). Unlike Failure, they are never encrypted.
	Sites []string
}

const maxPanicSites = 5

// Panicked returns the panic because of which the last operation has no result, or nil.
func (r *EntityRun) Panicked() *OperationPanic { return r.panicked }

const maxRunBytes = 4 << 20

// Do runs an operation. Unless the run is [EntityRun.Unfit] then, or has [EntityRun.Panicked], its result
// is in [EntityRun.Batch]. If the operation calls runtime.Goexit, that counts as a panic, and Do does not
// return. trace is the trace of the operation; zero if it is not traced.
func (r *EntityRun) Do(operation string, trace history.Trace, input history.Payload) {
	e := &EntityContext{
		codec: &codecs.Scope{Codec: r.code.codec, Outage: &r.outage}, logger: r.code.logger, info: r.info, operation: operation, trace: trace,
		exists: r.state.exists(), state: r.state,
	}
	if e.logger == nil {
		e.logger = slog.Default()
	}
	var result history.Payload
	var failure *history.Failure
	returned := false
	defer func() {
		e.over = true
		var panicked *OperationPanic
		switch v := recover(); {
		case v != nil:
			panicked = panicOfOperation(r.code.codec, v)
			failure = panicked.Failure
		case !returned:
			failure = FailureOf(r.code.codec, &PanicError{Value: "the operation called runtime.Goexit"})
			panicked = &OperationPanic{Failure: failure}
		}
		r.settle(e, result, failure, panicked)
	}()
	engine.CallUser(func() {
		var err error
		result, err = intercepted(r.code.around, r.try)(e, input)
		e.over = true
		failure = FailureOf(e.codec, err) // the methods of the error are the user's code, too
	})
	returned = true
}

// try runs the operation and returns its result. If it fails or panics, try restores the
// context, so that an interceptor can call it again.
func (r *EntityRun) try(e *EntityContext, input history.Payload) (result history.Payload, err error) {
	before, happened := *e, false
	defer func() {
		if !happened {
			e.state, e.deleted, e.encoded, e.sent, e.sentBytes = before.state, before.deleted, before.encoded, before.sent, before.sentBytes
			e.largestSent, r.value = before.largestSent, nil
		}
	}()
	if result, err = r.call(e, input); err == nil && len(result)+e.sentBytes > maxOutputBytes {
		err = fmt.Errorf("%w: the operation would send and return %d bytes; at most %d are allowed together", ErrTooLarge, len(result)+e.sentBytes, maxOutputBytes)
	}
	if err != nil {
		r.noteOutage(err)
		if e.unfit != 0 {
			e.why = codecs.ReasonOf(searchable(err))
		}
		return nil, err
	}
	happened = true
	return result, nil
}

// call runs the function that is bound to the operation, and encodes the new state. It sets
// e.unfit before each step that may fail, because the codec may also panic.
func (r *EntityRun) call(e *EntityContext, input history.Payload) (result history.Payload, err error) {
	fn := r.code.operations[strings.ToLower(e.operation)]
	switch {
	case fn != nil:
	case !strings.EqualFold(e.operation, DeleteOperation):
		if e.operation != "" { // no code can bind the empty name, so nothing waits for it
			e.unfit = history.UnfitOperation
		}
		return nil, NonRetryable(fmt.Errorf("%w: %q of entity %q", ErrNoOperation, e.operation, r.code.name))
	case r.info.Fit == history.FitBest:
		e.unfit = history.UnfitSecondChoice
		return nil, NonRetryable(errSecondChoice)
	default:
		e.unfit, e.deleted = 0, true
		return nil, nil
	}
	if err := r.takeState(e); err != nil {
		return nil, NonRetryable(err)
	}
	e.unfit = history.UnfitInput // until the bound function begins
	if result, err = fn(e, input); err == nil {
		err = NonRetryable(r.keepState(e))
	}
	err = r.blameUnfit(e, err)
	if e.unfit == history.UnfitInput && dropsField(err) || e.unfit != 0 && envelope.MissingKey(r.code.codec, input) != nil {
		e.unfit = history.UnfitCodec // it waits only for a time: the sender may be wrong, and others wait behind it
		return result, err
	}
	if err == nil || r.info.Fit == history.FitAny || r.code.codec == JSON {
		return result, err
	}
	if e.unfit != 0 && r.code.isUnreadable(input) || r.code.isOutOfOrder(err, r.state.data) {
		e.unfit = history.UnfitCodec
	}
	return result, err
}

// leavesToOthers reports whether an operation is left to other code. An interceptor may stand in for a
// missing function, or accept a bad input. But its success cannot stand for an operation that other
// code would run on this state.
func (r *EntityRun) leavesToOthers(e *EntityContext, failed bool) bool {
	if r.info.Fit == history.FitAny || e.unfit == 0 {
		return false
	}
	return failed || e.unfit == history.UnfitSecondChoice || e.unfit == history.UnfitState && !e.deleted
}

// settle records the outcome of an operation. A failed operation changes nothing.
func (r *EntityRun) settle(e *EntityContext, result history.Payload, failure *history.Failure, panicked *OperationPanic) {
	if r.waitsForCodec() {
		return
	}
	if r.leavesToOthers(e, failure != nil) {
		if failure == nil {
			failure = &history.Failure{Message: fmt.Sprintf("state of entity %q: an interceptor has dropped the error", r.code.name)}
		}
		r.value, r.unfit = nil, &history.UnfitError{Kind: e.unfit, Failure: failure, Why: e.why}
		return
	}
	if panicked != nil && r.info.ParksPanics {
		r.value, r.panicked = nil, panicked
		return
	}
	if failure != nil {
		r.value = nil
		r.batch.Results = append(r.batch.Results, history.OperationResult{Failure: failure})
		r.bytes += failure.Bytes()
		return
	}
	changed := e.hasChanged()
	if r.deletes = e.deleted && e.exists; r.deletes && slices.ContainsFunc(r.batch.Decided, isDelayedSignal) {
		r.value = nil // it runs again in a run of its own, which cancels what this one has scheduled
		return
	}
	r.batch.Results = append(r.batch.Results, history.OperationResult{Result: result, Changed: changed, ReadOnly: !changed && len(e.sent) == 0})
	r.batch.Decided = append(r.batch.Decided, e.sent...)
	r.info.NextID += int32(len(e.sent))
	r.bytes += len(result) + e.sentBytes
	r.rewritten = r.rewritten || e.encoded
	r.batch.KeepsWriter = r.info.Older && !r.rewritten
	r.batch.KeepsEvents = len(r.batch.Decided) > 0
	if r.state = e.state; e.deleted || !e.state.exists() {
		r.state, r.value = new(entityState), nil
	}
}

func isDelayedSignal(e history.Event) bool {
	signal, ok := e.Body.(*history.EntityOperationSignaled)
	return ok && !signal.ScheduledTime.IsZero()
}

// EntityContext is passed to every operation of an entity. Only the operation's own
// goroutine may use it, and only until the function returns. It is not a context.Context.
//
// An operation reads and changes the state, sends signals and events, and starts and cancels
// orchestrations. It must not wait or do I/O, because other operations of the entity wait
// until it returns. For that, start an orchestration with [Orchestrator.StartDetached];
// [TellEndTo] tells the entity when it has ended.
//
// After a crash, the operation may run again on another node. The effects of only one run
// are recorded.
type EntityContext struct {
	codec     Codec
	logger    *slog.Logger
	info      EntityInfo
	operation string
	value     any // pointer to the state
	// unfit is why this code could not run the operation in the last try; 0 if it could.
	unfit history.UnfitKind
	why   reason.Reason // refines unfit
	// trace is the trace of the operation, and of everything that it sends.
	trace  history.Trace
	exists bool
	// state is the state after the operation, unless deleted is true.
	state   *entityState
	deleted bool
	encoded bool  // state is a new version
	rewrite bool  // see [EntityContext.Rewrite]
	loss    error // says what the encoding would lose
	over    bool
	rand    *rand.Rand
	// sent has what the operation sends. The IDs continue those of the run.
	sent      []history.Event
	sentBytes int
	// largestSent is the part of sentBytes that the largest message has.
	largestSent int
}

// ID returns the ID of the entity, "@name@key".
func (e *EntityContext) ID() history.InstanceID { return e.info.Entity }

// Key returns the key of the entity.
func (e *EntityContext) Key() string {
	_, key := e.info.Entity.Entity()
	return key
}

// TaskHub returns the task hub of the entity.
func (e *EntityContext) TaskHub() history.TaskHub { return e.info.Hub }

// Operation returns the name of the operation, as the caller spelled it.
func (e *EntityContext) Operation() string { return e.operation }

// Trace returns the trace of the operation, or zero if it is not traced. Everything that
// the operation sends has the same trace.
func (e *EntityContext) Trace() history.Trace { return e.trace }

// Exists reports whether the entity had a state when the operation began. If not, the
// operation got the zero value.
func (e *EntityContext) Exists() bool { return e.exists }

// Delete deletes the state of the entity when the operation succeeds. Changes that the
// operation makes to the state are lost. The next operation gets the zero value.
// The delayed signals that earlier operations have sent to the entity itself are canceled.
func (e *EntityContext) Delete() {
	if e.over {
		panic(misuse("operation %q of %s has ended, and its context was used to delete the entity", e.operation, e.info.Entity))
	}
	e.deleted = true
}

// Rewrite stores the state when the operation succeeds, even if the operation has not changed it. Use it to
// remove fields that the code no longer has from the stored state.
//
// Without Rewrite, an operation that changes nothing keeps the stored bytes, with three exceptions:
//
//   - Package encryption has a new key. The state is encrypted with it, and unknown fields stay.
//   - Decoding has migrated the state, as in UnmarshalJSON. That is stored if it gives a field another value, a map
//     or slice a new entry, or a new field a value that is not empty.
//   - The codec is your own, and so may have a new key. Its output is stored if no field is lost; unknown fields
//     stay if the codec wraps JSON of any type. If it uses a random nonce, each read is therefore a write.
//
// A release that is older than the writer of the state does only the first. With a codec that needs a type, such as
// gob, the other two happen unless the new encoding is shorter.
func (e *EntityContext) Rewrite() {
	if e.over {
		panic(misuse("operation %q of %s has ended, and its context was used to rewrite the state", e.operation, e.info.Entity))
	}
	e.rewrite = true
}

// Now returns the time of the partition's clock when the entity began to run its present
// operations.
func (e *EntityContext) Now() time.Time { return e.info.Now }

// NewID returns a new unique ID: a UUID as text.
func (e *EntityContext) NewID() string {
	var id [16]byte
	for i := range id {
		id[i] = byte(e.Rand().Uint32())
	}
	return uuid(id[:], 4)
}

// Rand returns a source of random numbers. Do not use it for secrets.
func (e *EntityContext) Rand() *rand.Rand {
	if e.rand == nil {
		var seed [32]byte
		_, _ = crand.Read(seed[:]) // never fails
		e.rand = rand.New(rand.NewChaCha8(seed))
	}
	return e.rand
}

// Log returns a logger that adds the entity and the operation to each line. It also writes
// when the run is not recorded, so a line can appear more than once.
func (e *EntityContext) Log() *slog.Logger {
	return e.logger.With("entity", string(e.info.Entity), "operation", e.operation)
}

// Limits for what one operation sends.
const (
	maxSent = 10_000
	// maxSentBytes does not count the largest message.
	maxSentBytes = 16 << 20
	// maxOutputBytes counts all messages and the result. With the state, they must fit into the answer of a worker.
	maxOutputBytes = 40 << 20
)

var errOperationOver = errors.New("the operation has ended")

func (e *EntityContext) payloads() Codec { return e.codec }

func (e *EntityContext) signal(s *history.EntityOperationSignaled) error {
	if _, full := slices.BinarySearch(e.info.Full, s.Target); full {
		return fmt.Errorf("%w: the inbox of entity %s is full", ErrFlooded, s.Target)
	}
	return e.send(s, len(s.Operation)+len(s.Target)+len(s.Input))
}

func (e *EntityContext) sendEvent(s *history.EventSent) error {
	return e.send(s, len(s.Name)+len(s.Instance)+len(s.Input))
}

// Cancel asks an orchestration in the entity's task hub to end when the operation succeeds. The
// orchestration may clean up first. If it does not exist or has ended, nothing happens. Reason says
// why, in at most [history.MaxReasonBytes]; the orchestrator can read it.
func (e *EntityContext) Cancel(instance history.InstanceID, reason string) error {
	err := errors.Join(history.ValidateOrchestrationID(instance), history.ValidateReason(reason))
	if err == nil {
		err = e.send(&history.SubOrchestrationInstanceCanceled{TaskID: history.NoID, Request: true, Reason: reason, Instance: instance}, len(instance)+len(reason))
	}
	if err != nil {
		return fmt.Errorf("cancel orchestration %q: %w", instance, err)
	}
	return nil
}

func (e *EntityContext) startDetached(child *history.SubOrchestrationInstanceCreated) error {
	child.Detached = true
	if child.Instance == "" {
		child.Instance = history.ChildInstance(e.info.Execution, e.info.NextID+int32(len(e.sent)))
	}
	size := len(child.Name) + len(child.Instance) + len(child.Input) + len(child.TellEnd) + history.TagBytes(child.Tags)
	if child.Queue != nil {
		size += len(child.Queue.Queue) + len(child.Queue.Key)
	}
	return e.send(child, size)
}

// send adds a decision to what the operation sends. size is its size in bytes without the
// trace.
func (e *EntityContext) send(body history.Body, size int) error {
	size += e.trace.Bytes()
	largest := max(e.largestSent, size)
	switch {
	case e.over:
		return errOperationOver
	case len(e.sent) == maxSent:
		return fmt.Errorf("%w: the operation has sent %d signals, events and starts; that is the maximum", ErrTooLarge, maxSent)
	case e.sentBytes+size-largest > maxSentBytes:
		return fmt.Errorf("%w: the operation would send %d bytes besides its largest message; at most %d are allowed", ErrTooLarge, e.sentBytes+size-largest, maxSentBytes)
	}
	if t := history.TraceOf(body); t != nil {
		*t = e.trace
	}
	e.sentBytes, e.largestSent = e.sentBytes+size, largest
	e.sent = append(e.sent, history.Event{ID: e.info.NextID + int32(len(e.sent)), Time: e.info.Now, Body: body})
	return nil
}
