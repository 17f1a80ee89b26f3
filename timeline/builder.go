package timeline

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
)

// maxAwaited is how many rows are reserved for the events that the code waits for.
const maxAwaited = 20

// phases are in the order of the totals.
var phases = [...]string{Queued, Running, Failed, BackOff, Waiting}

// Builder makes a [Timeline]. Add the whole history, then what is pending or untaken, and then call Finish. It is
// not safe for concurrent use.
type Builder struct {
	query   Query
	result  Timeline
	rows    folder
	totals  [len(phases)]time.Duration
	covers  [len(phases)]cover
	inbox   messages
	rewinds rewinds
	open    map[int32]*step
	work    int // open steps that are no timers
	// episode is the time of the newest episode. idle is since when the code had nothing but timers and events
	// to wait for before that; zero: it had more.
	episode, idle time.Time
	before        time.Time // the episode before the newest
	endsChildren  bool      // the run was terminated with its children
	scratch       []Segment
}

// step is a step that has not ended.
type step struct {
	subject
	task            int32
	firstTry        int32 // the decision by which a rewind names it; [history.NoID]: none can
	undoes          string
	lasts           bool // an event of its own ends it
	again, kept     bool // it began after a rewind; it has its outcome from before that
	position        int
	begin           time.Time
	rewound         time.Time // when it began again; zero: it did not
	arrived         time.Time // of an event or an update
	listed          time.Time // its Arrived as a [history.Untaken]
	number          history.UpdateNumber
	asked           bool              // an activity was asked to end
	update          bool              // it lasts until its reply
	earlierAttempts int               // those that the code made before, as steps of their own
	rows            [2]*Row           // see [folder.place]
	abandoned       []history.Attempt // those of an activity that ends without an outcome
}

// Pending says where an activity is that has not ended.
type Pending struct {
	Earlier []history.Attempt
	Number  int // of the attempt that runs or comes next
	Running bool
	Node    string
	Began   time.Time // zero: not known
	Panic   *history.Failure
}

// Awaited is an event that the code waits for.
type Awaited struct {
	Name  string
	Since time.Time
}

// NewBuilder returns a builder for a history with the given number of events.
func NewBuilder(q Query, events int) *Builder {
	return &Builder{query: q, rows: newFolder(q, events), open: make(map[int32]*step), result: Timeline{Open: true}}
}

// Add takes the next event of the history.
func (b *Builder) Add(e history.Event) {
	t := &b.result
	t.Events++
	t.End = later(t.End, e.Time)
	if t.FirstFailure == 0 && b.isFailure(e.Body) {
		t.FirstFailure = t.Events
	}
	switch body := e.Body.(type) {
	case history.OrchestratorStarted:
		if b.before, b.idle, b.episode = b.episode, b.episode, e.Time; b.work > 0 {
			b.idle = time.Time{}
		}
		if !b.rewinds.last.IsZero() {
			note, _ := e.Note() // without it, a kept failure shows as a new one
			b.rewinds.choose(note.Guard)
		}
	case *history.ExecutionSuspended, *history.ExecutionResumed: // the code has had no turn
		b.episode = b.before
	case *history.ExecutionTerminated:
		b.endsChildren = b.endsChildren || body.Recurse
	case *history.ExecutionStarted:
		t.Begin = e.Time
	case *history.ExecutionCompleted:
		t.Open = false
		for _, a := range body.Abandoned {
			b.abandon(a.TaskID, a.Attempts)
		}
	case *history.TaskCancelRequested:
		if s := b.open[body.TaskID]; s != nil {
			s.asked = true
		}
	case *history.TaskCanceled:
		b.abandon(body.TaskID, body.Attempts)
		b.settle(e)
	case *history.ExecutionRewound:
		b.addRewind(e, body)
	default:
		b.begin(e)
		b.settle(e)
		b.answer(e)
	}
}

// AddPending takes an activity that has no outcome yet.
func (b *Builder) AddPending(task int32, p Pending, now time.Time) {
	if s := b.take(task); s != nil {
		drawn := b.barOf(s, later(now, b.result.End))
		drawn.pending(p)
		b.record(&drawn, Open)
	}
}

// AddUntaken takes an event that has arrived but is not in the history yet, for example because the instance
// is suspended. If it is an outcome, its step has ended.
func (b *Builder) AddUntaken(e history.Event) {
	if e.Body.Kind() == history.KindExecutionStarted {
		b.result.Begin = e.Time
	}
	b.settle(e)
}

// Finish returns the timeline.
func (b *Builder) Finish(now time.Time, awaited []Awaited) Timeline {
	t, state := &b.result, Canceled
	if t.Open {
		t.End, state = later(t.End, now), Open
	}
	for _, s := range b.open {
		if t.Open || s.kind == Child && b.endsChildren {
			b.end(s, state, history.Event{Time: t.End})
		} else {
			b.end(s, s.stateIfLeft(), history.Event{Time: t.End})
		}
	}
	b.endRemoved()
	for _, s := range b.inbox.updates {
		s.update = t.Open // after the end, nothing tells whether the code had taken it
		b.end(s, state, history.Event{Time: t.End})
	}
	t.Rows = b.rows.finish()
	if t.Open && b.selects(t.Events) {
		for _, a := range awaited[:min(len(awaited), maxAwaited)] {
			s := &step{subject: subject{Event, a.Name, ""}, task: history.NoID, firstTry: history.NoID, position: t.Events, begin: a.Since}
			s.rows[0] = newRow(s)
			b.end(s, Open, history.Event{Time: t.End})
			t.Rows = append(t.Rows, *s.rows[0])
		}
	}
	if b.rows.steps <= fewSteps {
		t.Slowest, t.Retried, t.RetriedSteps = nil, nil, 0
	}
	passWaitsOn(t.Rows)
	limitSegments(t.Rows)
	for i, took := range b.totals {
		if took > 0 {
			t.Totals = append(t.Totals, Total{phases[i], took, b.covers[i].total()})
		}
	}
	b.frame()
	return *t
}

// frame sets the time that the timeline spans.
func (b *Builder) frame() {
	t := &b.result
	if b.query != (Query{}) && len(t.Rows) > 0 {
		t.Begin, t.End, t.Open = t.Rows[0].Begin, t.Rows[0].End, false
	}
	if t.Begin.IsZero() {
		t.Begin = t.End
	}
	for _, r := range t.Rows {
		t.Begin, t.End, t.Open = earlier(t.Begin, r.Begin), later(t.End, r.End), t.Open || r.State == Open
	}
}

func (b *Builder) selects(position int) bool {
	return position >= b.query.From && (b.query.To <= 0 || position <= b.query.To)
}

// begin adds the step that an event begins, if any.
func (b *Builder) begin(e history.Event) {
	what, _ := begunBy(e.Body)
	if what.kind == "" {
		return
	}
	what.nameTimer(e)
	s := b.newStep(what, e)
	// A history does not say when a wait for an event began. The idle time before the event comes closest.
	if e.ID == history.NoID && !b.idle.IsZero() {
		s.begin, b.idle = earlier(b.idle, e.Time), time.Time{}
	}
	if b.selects(s.position) {
		s.rows = b.rows.place(s)
	}
	if waitsForReply := b.inbox.add(s, e); waitsForReply {
		return
	}
	switch {
	case s.lasts:
		if b.open[e.ID] = s; s.kind != Timer {
			b.work++
		}
	case s.kind == Child: // it is detached
		b.end(s, Unawaited, e)
	default:
		b.end(s, Done, e)
	}
}

// newStep returns the step that an event begins at the present position.
func (b *Builder) newStep(what subject, e history.Event) *step {
	s := &step{subject: what, task: e.ID, firstTry: e.ID, position: b.result.Events, begin: e.Time, again: !b.rewinds.last.IsZero()}
	_, s.lasts = begunBy(e.Body)
	note, _ := e.Note() // it only adds details
	if note.Undo != nil {
		s.undoes = cmp.Or(note.Undo.Step, "a step")
	}
	switch body := e.Body.(type) {
	case *history.TaskScheduled:
		s.earlierAttempts, s.firstTry = int(body.Earlier), e.ID-body.SinceFirst
	case *history.LocalTaskRun:
		if note.Local != nil {
			s.firstTry -= note.Local.SinceFirst
		}
	case *history.TimerCreated:
		if body.Step != nil {
			s.firstTry = history.NoID
		}
	case *history.EntityLockRequested, *history.PlaceRequested:
		s.firstTry = history.NoID
	}
	return s
}

// stateIfLeft returns the state of a step whose outcome the run does not get.
func (s *step) stateIfLeft() string {
	if s.kind == Child || s.kind == Entity {
		return Unawaited
	}
	return Canceled
}

// settle ends the step that an event ends, if any.
func (b *Builder) settle(e history.Event) {
	state := Done
	task, ok := history.OutcomeOf(e.Body)
	if !ok {
		if task, ok = canceledBy(e.Body); !ok {
			return
		}
		if state = Canceled; e.Body.Kind() == history.KindEntityOperationCanceled { // the entity is not told
			state = Unawaited
		}
	}
	if s := b.take(task); s != nil {
		b.end(s, state, e)
	}
}

// abandon gives an open activity the attempts that no outcome will bring.
func (b *Builder) abandon(task int32, attempts []history.Attempt) {
	if s := b.open[task]; s != nil {
		s.abandoned = attempts
	}
}

// take removes a step from the open ones. It returns nil if it is not among them.
func (b *Builder) take(task int32) *step {
	s := b.open[task]
	if s != nil && s.kind != Timer {
		b.work--
	}
	delete(b.open, task)
	return s
}

func (b *Builder) end(s *step, state string, outcome history.Event) {
	if state != Canceled {
		outcome = b.rewinds.keep(s, outcome)
	}
	if s.obeyed(outcome.Body) {
		state = Canceled
	} else if history.FailureIn(outcome.Body) != nil {
		state = Failed
		b.result.Failures++
	}
	drawn := b.barOf(s, outcome.Time)
	drawn.ended(outcome.Body)
	b.record(&drawn, state)
}

// isFailure reports whether an event has a failure that the code has not asked for.
func (b *Builder) isFailure(body history.Body) bool {
	task, _ := history.OutcomeOf(body)
	return history.FailureIn(body) != nil && !b.open[task].obeyed(body)
}

// obeyed reports whether an activity has ended only because it was asked to. s may be nil.
func (s *step) obeyed(outcome history.Body) bool {
	failed, ok := outcome.(*history.TaskFailed)
	return ok && s != nil && s.asked && failed.Failure.IsCancellation()
}

func (b *Builder) barOf(s *step, end time.Time) bar {
	return bar{step: s, at: s.begin, end: later(s.begin, end), segments: b.scratch[:0]}
}

// record adds a step to its rows and to the totals.
func (b *Builder) record(drawn *bar, state string) {
	b.scratch = drawn.segments
	if !b.selects(drawn.position) {
		return
	}
	for _, s := range drawn.segments {
		i := slices.Index(phases[:], s.Phase)
		b.totals[i] += min(s.End.Sub(s.Begin), math.MaxInt64-b.totals[i]) // 30,000 steps of four days would overflow
		b.covers[i].add(s.Begin, s.End)
	}
	b.result.addOutlier(drawn, state)
	for _, r := range drawn.rows {
		if r != nil {
			r.add(drawn, state)
		}
	}
}
