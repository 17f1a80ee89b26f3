package reprise

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/internalapi"
	"github.com/reprise-run/reprise/internal/snapshot"
)

// InstanceID identifies an instance in its task hub. Its underlying type is string.
type InstanceID = history.InstanceID

// Orchestration is passed to every orchestrator: its methods are how the orchestrator
// reads the time, waits, and learns about itself. Only the orchestrator's own coroutines
// may use it, and only until the orchestrator returns. It is not a context.Context.
//
// An Orchestration belongs to a scope, in which everything that it starts can be canceled
// together; see [Orchestration.Scope].
//
// Never use it in a goroutine of the go statement. The orchestrator then fails, or waits for that goroutine until it
// is parked.
type Orchestration struct {
	*running
	scope     *scope
	timerName string // see [Orchestration.WithTimerName]
}

// running is what all scopes of an orchestration share.
type running struct {
	stepInputs snapshot.Shared

	h        *engine.Handle
	codec    Codec
	registry *Registry    // only for its options
	log      *slog.Logger // nil until the first call of Log
	ids      uint64
	rand     *rand.Rand
	// fits is the check of [hosted.CheckValues]; nil for code in Go.
	fits func(m internalapi.Message, value any) (dropped [][]any, misfit error)
	// root is the scope of the whole orchestration.
	root *scope
	// main is the branch of the orchestrator's own function.
	main branch
	// lastAccepted is for the newest message that the code has taken.
	lastAccepted   acceptedMessage
	lastTimer      firedTimer
	updateHandlers scoped[func()] // each gives its handler to the engine
	validators     scoped[engine.ReadOnlyHandler]
	// lateSuccesses are the calls without an undo that have succeeded after a cancellation of their scope or saga.
	lateSuccesses []*future
	// besideUndo are such calls that have succeeded while the orchestrator's own function was undoing a saga.
	besideUndo []*future
	// lastGivenUp is the newest call whose trail has a time gaveUp, or nil.
	lastGivenUp *future
	// cleanupErrors are those of the steps that have failed to clean up after a cancellation or a failure.
	cleanupErrors []error
	// checks has the steps that a person must check.
	checks map[*check]moment
	// standing has the steps that sagas would undo. The old rules do not fill it.
	standing map[*standingStep]moment
	// completed has the steps of sagas that have succeeded despite a cancellation, by [standingStep].born.
	completed map[moment]history.StepToCheck
	// effects counts what may be in force; see [Orchestration.countEffect].
	effects int
	// settledDoubt is true once a call with an unknown outcome has left that count.
	settledDoubt bool
	// halfDone has the named changes of critical sections that have failed, by entity. A saga may still undo them.
	halfDone map[history.InstanceID][]*check
	// failed is true once the error of the run is final.
	failed bool
	// straggling has the sagas that got further steps after their undo had begun.
	straggling []*Saga
	// settled counts the futures that are done, to know their order.
	settled int
	// continuedAt is when the orchestrator last called ContinueAsNew; 0: it has not.
	continuedAt moment
	// served is true if the work on a message has gone on since the next input was encoded. Only then is that encoded
	// again, because other work is stopped at its next step, perhaps in the middle of a change.
	served bool
	// succeeded is true once the orchestrator's own function has returned no error.
	succeeded bool
	// kept has the sagas that the orchestrator's own function has kept because of its success.
	kept []*Saga
	// returned is true once the orchestrator has returned while coroutines still run.
	// notUndone is what their sagas could not undo after that.
	returned  bool
	notUndone error
	// section is the critical section that the orchestration is in or waits for; nil if
	// there is none.
	section *Section
	// sectionLine has the coroutines that wait for its end, oldest first.
	sectionLine []*branch
	// sectionLeft is when the last section ended.
	sectionLeft time.Time
}

func newOrchestration(h *engine.Handle, r *Registry) *Orchestration {
	h.Rules().BeginEdition(r.editionOf(h.Started().Name))
	started := h.Started()
	root := newScope(nil, nil)
	codec := &codecs.Scope{Codec: decryptingOnce(r.codec), Execution: h, Custom: isCustom(r.codec), Limit: h.Rules().PayloadLimit()}
	o := &Orchestration{running: &running{h: h, codec: codec, registry: r, root: root, main: branch{home: root, scope: root}}, scope: root}
	root.opener = &o.main
	if envelope.Encrypts(r.codec) {
		h.OnPanic(func(f *history.Failure) *history.Failure { return envelope.SealFailure(r.codec, f) })
	}
	cancel := func(err *CanceledError) {
		if o.cancelScope(root, err); root.err == errReturned {
			root.err = err // its coroutines are canceled already
		}
	}
	if !started.Deadline.IsZero() {
		h.CreateTimer(started.Deadline, func(*engine.Promise) {
			cancel(&CanceledError{Reason: "the orchestration's deadline has passed", cause: o.timeout()})
		})
	}
	h.OnCancel(func(reason string) { cancel(&CanceledError{Reason: reason}) })
	return o
}

// InstanceID returns the ID of the instance. A fork returns the ID of the original until the place at
// which it begins.
func (o *Orchestration) InstanceID() InstanceID { return o.h.Self().Instance }

// ExecutionID returns the ID of this execution. An instance that continues as new gets a
// new one.
func (o *Orchestration) ExecutionID() history.ExecutionID {
	o.h.Locals().CommitBeforeLocal() // it may become an idempotency key, as may new IDs and random numbers
	return o.h.Self().Execution
}

// TaskHub returns the task hub of the instance.
func (o *Orchestration) TaskHub() history.TaskHub { return o.h.Identity().Hub }

// Now returns the current time of the orchestration: the time of the partition's clock
// when the latest events arrived. It is the same on replay.
//
// The time advances only when the orchestrator waits, or when it has started so much that the rest goes into another
// turn.
func (o *Orchestration) Now() time.Time { return o.h.ReadClock() }

// SetCustomStatus sets a value that the status of the instance shows. Clients see it as
// soon as the orchestrator waits. The error is a *[PayloadError].
//
// The value stays after the orchestration has ended, but not after it continues as new.
func (o *Orchestration) SetCustomStatus(v any) error {
	p, err := encodeState(o.codec, customStatus, v)
	if err != nil {
		return err
	}
	o.h.SetCustomStatus(p)
	return nil
}

// Timer returns a future that is done after d. To wait for it alone, use
// [Orchestration.Sleep].
//
// A timer never fires early by the clock of the partition's leader.
//
// For a fixed deadline, pass deadline.Sub(o.Now()), even if that is negative. The timer then fires at once. It
// also wins a [Race] against the messages that have arrived after the deadline.
func (o *Orchestration) Timer(d time.Duration) Future[None] { return o.timer(d, 0) }

func (o *Orchestration) timer(d, jitter time.Duration) Future[None] {
	f := o.promise("timer")
	if f.done {
		return Future[None]{f}
	}
	p, overdue := o.h.CreateTimerAfter(o.timerName, d, func(*engine.Promise) {
		f.fired = o.fireTimer(f.by)
		f.settle(nil, nil)
	})
	o.h.AllowJitter(p, jitter)
	f.due, f.overdue = p.FireAt.Add(-overdue), overdue > 0
	f.cancel = func(reason string) { o.h.Cancel(p, reason) }
	return Future[None]{f}
}

// WithTimerName returns an Orchestration of the same scope whose timers have a name: those of Timer, Sleep,
// SleepWithJitter, Within and [WithTimeout].
//
//	err := o.WithTimerName("cooling-off").Sleep(2 * time.Hour)
//
// You may change the duration of such a timer while instances are open: one that has begun keeps its time. That is
// also true if it began without a name. Do not rename it then. The timeline and the history show the name.
//
// WithTimerName panics if the name is empty, or not valid for [history.ValidateName].
//
// Keep the name while instances with another duration are open. Code without the name, as after a rollback, fits only
// instances that have its own duration. A name does not make it safe to add, remove or move a timer: a new timer would
// take the time of a nameless one that was recorded in its place. After a rewind to before the timer, the instance
// waits again if the duration has changed.
func (o *Orchestration) WithTimerName(name string) *Orchestration {
	if err := checkName(name); err != nil {
		panic(misuse("name a timer: %v", err))
	}
	return &Orchestration{o.running, o.scope, name}
}

// Sleep waits for d. The timer is durable: it survives crashes. If the scope of o is
// canceled before that, Sleep returns the *[CanceledError].
func (o *Orchestration) Sleep(d time.Duration) error {
	_, err := o.Timer(d).Await(o)
	return err
}

// SleepWithJitter is like [Orchestration.Sleep], but waits up to jitter longer. Use it in a retry loop of your
// own, so that instances that failed together do not try again together. The history is that of Sleep(d), so either
// can replace the other while instances are open. Package reprisetest adds no jitter.
func (o *Orchestration) SleepWithJitter(d, jitter time.Duration) error {
	_, err := o.timer(d, jitter).Await(o)
	return err
}

// WaitUntilCanceled waits until the scope of o is canceled, and returns the
// *[CanceledError]. Clean up in [Orchestration.Shielded] then.
func (o *Orchestration) WaitUntilCanceled() error {
	return o.Sleep(math.MaxInt64) // something durable, so that the wait is no deadlock
}

// wait waits, and then calls proceed. A wait that the end of a block may cut off must call Handle.Wait instead.
func (o *Orchestration) wait(ready func() bool) {
	o.h.Wait(ready)
	o.proceed()
}

// WaitUntil waits until ready returns true. It calls ready after each event that arrives
// and each update that is handled. ready must depend only on the orchestrator's variables.
// If the scope of o is canceled before that, WaitUntil returns the *[CanceledError]. For a timeout, call it in
// [Orchestration.Within].
func (o *Orchestration) WaitUntil(ready func() bool) error {
	o.h.RefuseReadOnly("wait")
	b := o.branch()
	b.watched = nextMoment()
	var asked []*future
	scope := o.here().scope
	defer func() { stopListening(asked...) }()
	err := o.waitUntil(seeksWork, func() (done bool) { // another coroutine may call it
		b.condition = &asked
		defer func() { b.condition = nil }()
		o.h.AsBranch(b, func() { done = ready() })
		return done && (scope.err != nil || !o.missesOvertaken(asked))
	})
	if err == nil && !o.hasOldRules() { // a future that was canceled is done, too
		if i := slices.IndexFunc(asked, func(f *future) bool { return f.aborted && f.canceled != error(ErrCanceled) }); i >= 0 {
			return o.refuse(asked[i].canceled, seeksWork)
		}
		o.woken()
	}
	return err
}

func (o *Orchestration) waitUntil(at stage, ready func() bool) error {
	scope, done := o.here().scope, false
	o.h.Wait(func() bool {
		done = ready()
		return done || scope.err != nil
	})
	if !done {
		return o.refuse(scope.err, at)
	}
	return nil
}

// Tags returns a copy of the instance's tags, including changes that the orchestrator has
// made. It is the same on replay.
func (o *Orchestration) Tags() map[string]string { return maps.Clone(o.h.Tags().All()) }

// SetTag sets a tag of the instance. Clients see it as soon as the orchestrator waits.
// Tags stay when the orchestration continues as new. All names and values of an instance
// may have at most 16 KiB. If the tag is invalid, SetTag changes nothing and returns an
// error.
func (o *Orchestration) SetTag(name, value string) error {
	if err := checkTagNames(o, map[string]string{name: value}); err != nil {
		return err
	}
	return o.h.Tags().Set(name, value)
}

// DeleteTag deletes a tag of the instance, if it exists.
func (o *Orchestration) DeleteTag(name string) { o.h.Tags().Delete(name) }

// Patched reports whether to run the new code of a change. It returns true if the
// execution gets here for the first time with the new code, and false if it had passed
// here with the old code:
//
//	if o.Patched("notify-first") {
//		Notify.Call(o, in)
//	}
//
// The answer for a name is the same wherever and however often the execution asks. When no
// execution from before the change is left, replace the call with
// [Orchestration.DeprecatePatch]. Later, when no execution is left that recorded the
// patch, remove that call too.
//
// The name must be UTF-8 and have at most [history.MaxPatchNameBytes]; otherwise Patched
// panics.
func (o *Orchestration) Patched(patch string) bool {
	checkPatch("ask for a patch", patch)
	return o.h.Rules().Patched(patch)
}

// DeprecatePatch replaces [Orchestration.Patched] when the old code is gone. Executions
// that recorded the patch can still be replayed, and new ones do not record it.
func (o *Orchestration) DeprecatePatch(patch string) {
	checkPatch("deprecate a patch", patch)
	o.h.Rules().DeprecatePatch(patch)
}

func checkPatch(what, patch string) {
	if err := history.ValidatePatchName(patch); err != nil {
		panic(misuse("%s: %v", what, err))
	}
}

// NewID returns a new unique ID: a UUID as text. It is the same on replay.
func (o *Orchestration) NewID() string {
	o.h.RefuseReadOnly("make an ID")
	o.ids++
	o.h.Locals().CommitBeforeLocal()
	seed := o.h.Keys().IDSeed()
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(seed[:], o.ids))
	id := uuid(sum[:16], 8) // version 8: custom format
	o.h.Keys().NoteNewID(id)
	return id
}

// Rand returns a source of random numbers, which are the same on replay. Do not use it for
// secrets.
func (o *Orchestration) Rand() *rand.Rand {
	if o.rand == nil {
		o.rand = rand.New(&guarded{h: o.h})
	}
	return o.rand
}

// guarded is a random source that query handlers cannot use: replay would not repeat their
// draws. Where a fork begins, it gets other numbers than the original.
type guarded struct {
	h      *engine.Handle
	source rand.Source
	of     history.ExecutionID // whose numbers source has
}

func (g *guarded) Uint64() uint64 {
	g.h.RefuseReadOnly("draw a random number")
	g.h.Locals().CommitBeforeLocal()
	if e := g.h.Self().Execution; g.source == nil || g.of != e {
		g.source, g.of = rand.NewChaCha8(g.h.Keys().IDSeed()), e
	}
	return g.source.Uint64()
}

// uuid formats 16 bytes as a UUID. It changes them.
func uuid(id []byte, version byte) string {
	id[6] = id[6]&0x0f | version<<4
	id[8] = id[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}

// Log returns a logger that adds the instance to each line and is silent during replay. A
// line can appear again after a crash.
func (o *Orchestration) Log() *slog.Logger {
	if o.log == nil {
		self := o.h.Identity()
		o.log = slog.New(&replayHandler{o.h, cmp.Or(o.registry.logger, slog.Default()).Handler()}).With(
			"orchestration", o.h.Started().Name, "instance", string(self.Instance), "execution", string(self.Execution))
	}
	return o.log
}

// replayHandler drops log records while the orchestration is replayed or unloaded.
type replayHandler struct {
	h    *engine.Handle
	next slog.Handler
}

func (r *replayHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return !r.h.Quiet() && r.next.Enabled(ctx, level)
}

func (r *replayHandler) Handle(ctx context.Context, record slog.Record) error {
	if r.h.Quiet() {
		return nil
	}
	return r.next.Handle(ctx, record)
}

func (r *replayHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &replayHandler{r.h, r.next.WithAttrs(attrs)}
}

func (r *replayHandler) WithGroup(name string) slog.Handler {
	return &replayHandler{r.h, r.next.WithGroup(name)}
}
