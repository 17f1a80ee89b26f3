package rewind

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
)

// Past is the history of an instance that is to be rewound.
type Past struct {
	Rows      [][]history.Event // by episode
	Decisions map[int32]*Decision
	End       *history.ExecutionCompleted
	// Stopped is set for a run that has not ended: since then, its timers stand still. End then has only its status.
	Stopped time.Time
	// OnlyRelease names the release that has done all its work, if there is one.
	OnlyRelease string
	Execution   history.ExecutionID // the last one
	forkedIn    int64               // the episode with which a fork began; 0: it is no fork
	gaveUp      int64               // see [history.Note]
	// OnWorker is set if an SDK of the Durable Task protocol has run the code. It records only the text of an error.
	OnWorker bool
	// IsBoundOnce reports whether an activity runs at most once although its calls do not say so. It may be nil.
	IsBoundOnce func(activity string) bool
	// LacksRewind is set if the last rewind has no event. Before release 0.5, an end by the server dropped that.
	LacksRewind bool
	wasRewound  bool // it has the event of a rewind
	HasUntaken  bool // events were in the inbox at the end, or came later
	// awaitsCanceled is set if the code waits for an activity that it cancels. Old rules and plain SDKs do not.
	awaitsCanceled bool
	// keepsFailures is set for a batch and its parts. They go on after each failure, and try the step again themselves.
	keepsFailures bool

	ordered  []*Decision              // see [Past.InDecidedOrder]
	deadline time.Time                // of the run
	expired  map[int64]*Decision      // the first wait that has expired in an episode
	requests map[string]*keyedRequest // by their keys
	pauses   []pause
	locals   []*LocalCall
	Undos    []*Undo
	undoing  map[int32]*Undo // the newest of each saga, by [history.UndoNote].Since
}

// NewPast returns a history without episodes.
func NewPast(first history.ExecutionID) *Past {
	return &Past{Decisions: make(map[int32]*Decision), expired: make(map[int64]*Decision), requests: make(map[string]*keyedRequest), Execution: first}
}

// AddEpisode adds the next episode.
func (p *Past) AddEpisode(events []history.Event) error {
	row := int64(len(p.Rows))
	p.Rows = append(p.Rows, events)
	for _, e := range events {
		switch b := e.Body.(type) {
		case *history.ExecutionStarted:
			p.Execution, p.deadline, p.keepsFailures = b.ExecutionID, b.Deadline, builtin.IsOfBatch(b.Name)
		case *history.ExecutionRewound:
			p.addPause(row, e.Time)
			if err := p.addResets(row, e); err != nil {
				return err
			}
			p.wasRewound = p.wasRewound || b.Fork == ""
			if p.Execution = b.Execution; b.Fork != "" {
				p.Fork(row, p.Execution)
			}
		case history.OrchestratorStarted:
			if note, err := e.Note(); err != nil {
				return err
			} else if note.Guard != nil && !slices.ContainsFunc(events, isRewind) { // it has waited for a decision
				p.addPause(row, e.Time)
			}
		case *history.ExecutionCompleted:
			p.End = b
		}
		p.Add(e, row, p.Execution)
		if err := p.addNote(e); err != nil {
			return err
		}
	}
	return nil
}

// IsResent reports whether a decision sends its input again if the instance goes on before an episode. The input of
// an activity stays in the history.
func (p *Past) IsResent(id int32, cut int64) bool {
	d := p.Decisions[id]
	return d != nil && d.IsWork() && d.IsOpen(cut) && d.Body.Kind() != history.KindTaskScheduled
}

// Fork gives a fork everything that the other instance waited for when it was copied. Children begin
// anew, so they get other IDs.
func (p *Past) Fork(row int64, e history.ExecutionID) {
	p.forkedIn = row
	for _, d := range p.Decisions {
		d.execution = e
		if b, ok := d.Body.(*history.SubOrchestrationInstanceCreated); ok && d.IsOpen(row) {
			anew := *b
			anew.Instance = history.ChildInstance(e, d.ID)
			d.Body = &anew
		}
	}
}

func (p *Past) Add(e history.Event, row int64, execution history.ExecutionID) {
	if e.ID != history.NoID {
		p.ordered = nil
		p.Decisions[e.ID] = &Decision{Event: e, Row: row, execution: execution, DecidedBy: execution, CanceledRow: -1, askedRow: -1, items: e.Items()}
	}
	if of, ok := history.OutcomeOf(e.Body); ok && p.Decisions[of] != nil {
		if k := e.Body.Kind(); k != history.KindEntityLockGranted && k != history.KindPlaceGranted { // grants are not given again
			p.Decisions[of].Outcome, p.Decisions[of].OutcomeRow, p.Decisions[of].EndedUnder = &e, row, execution
		}
		if d := p.Decisions[of]; d.hasExpired() && p.expired[row] == nil {
			p.expired[row] = d
		}
		p.noteGrace(p.Decisions[of].Body, e.Body)
		return
	}
	of := int32(history.NoID)
	switch b := e.Body.(type) {
	case *history.TaskScheduled:
		p.addAttempt(p.Decisions[e.ID])
		if d, first := p.Decisions[e.ID], p.Decisions[e.ID-b.SinceFirst]; b.SinceFirst > 0 && first != nil && first.Body.Kind() == b.Kind() {
			d.retries, first.firstTry().retriedBy = first.firstTry(), d
		}
	case *history.PatchApplied:
		p.awaitsCanceled = p.awaitsCanceled || history.EditionOf(b) > 0
	case *history.TaskCancelRequested:
		if d := p.Decisions[b.TaskID]; d != nil && !d.awaited {
			d.askedRow, d.awaited = row, true
		}
	case *history.TaskCanceled:
		of = b.TaskID
	case *history.TimerCanceled:
		of = b.TimerID
	case *history.EntityOperationCanceled:
		of = b.TaskID
	case *history.EntityUnlockSent:
		of = b.TaskID
	case *history.SubOrchestrationInstanceCanceled:
		if b.Request {
			if d := p.Decisions[b.TaskID]; d != nil {
				d.askedRow, d.awaited = row, true // under any rules, its failure follows from the request
			}
			return
		}
		of = b.TaskID
	}
	if d := p.Decisions[of]; d != nil {
		d.CanceledRow, d.EndedUnder = row, execution
	}
}

// addNote follows the note of an event that was added.
func (p *Past) addNote(e history.Event) error {
	d := p.Decisions[e.ID]
	if d == nil {
		return nil
	}
	note, err := e.Note()
	d.timerName, d.refuses, d.clockRead, d.sinceTry, p.gaveUp = note.Timer, note.Refuses, note.ClockRead, note.SinceTry, max(p.gaveUp, note.GaveUp)
	if note.Undo != nil {
		p.AddUndo(d, note.Undo)
	}
	if d.notedKey = note.Key; note.Local != nil {
		p.addLocal(d, note.Local)
	}
	return err
}

// InDecidedOrder returns the decisions in their order. Callers share the slice.
func (p *Past) InDecidedOrder() []*Decision {
	if len(p.ordered) != len(p.Decisions) {
		p.ordered = slices.SortedFunc(maps.Values(p.Decisions), func(x, y *Decision) int { return int(x.ID) - int(y.ID) })
	}
	return p.ordered
}

// FailureText says briefly why the instance has failed. The rest of the history does not tell that any more.
func (p *Past) FailureText() string {
	if p.End.Failure == nil {
		return ""
	}
	return history.Shorten(p.End.Failure.Text(), 1000)
}

// noteGrace notes it if the outcome of a decision says that a canceled activity never began.
func (p *Past) noteGrace(decision, outcome history.Body) {
	timer, _ := decision.(*history.TimerCreated)
	if fired, ok := outcome.(*history.TimerFired); ok && fired.NotBegun && timer != nil && timer.Step != nil {
		if d := p.Decisions[timer.Step.TaskID]; d != nil {
			d.notBegun = true
		}
	}
}

// ActedSince reports whether a decision of an episode, or of a later one, may have had an effect.
func (p *Past) ActedSince(row int64) bool {
	for _, d := range p.Decisions {
		if d.Row >= row && d.MayHaveActed() {
			return true
		}
	}
	return false
}

// RowOf returns the episode in which a decision, or its local activity, began.
func (p *Past) RowOf(id int32) int64 {
	switch d := p.Decisions[id]; {
	case d == nil:
		return math.MaxInt64
	case d.Local != nil:
		return d.Local.First.Row
	default:
		return d.Row
	}
}
