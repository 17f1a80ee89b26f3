package rewind

import (
	"cmp"
	"math"

	"github.com/reprise-run/reprise/history"
)

// Decision is a decision that an instance has made, with what became of it.
type Decision struct {
	history.Event
	Row       int64 // the episode
	execution history.ExecutionID
	// Outcome arrived in the episode OutcomeRow. Nil: it did not arrive.
	Outcome    *history.Event
	OutcomeRow int64
	// EndedUnder is the execution that has got the outcome, or has stopped waiting for it. Empty: none has.
	EndedUnder history.ExecutionID
	// CanceledRow is the episode in which the code stopped waiting for the outcome, and askedRow the
	// one in which it asked a child or an activity to end. -1: it did not.
	CanceledRow int64
	askedRow    int64
	awaited     bool   // the code waits for its outcome after it has asked it to end; see cancels.go
	notBegun    bool   // it was canceled before it began; see also [Decision.MarkNotBegun]
	unsent      bool   // see [Decision.MarkUnsent]
	InputSum    uint64 // xxhash of its payload, if that is large
	Tries       *Tries // of an activity; see joinTries
	notedKey    string // see [history.Note].Key
	BeginsAgain bool   // it is a timer that starts from zero; see waits.go
	resetIn     int64  // the episode of the last rewind that has done so; 0: none has
	undecided   bool   // it is one that needs a decision

	DecidedBy history.ExecutionID // unlike execution, a fork does not change it
	Local     *LocalCall          // to which it belongs
	Undo      *Undo               // to which it belongs
	undoCall  int32               // tells the calls of functions with one name apart, which share an [Undo]
	Void      bool                // nothing is kept of it; see voidUndone
	Reopened  bool                // it has started a child that goes back, too; see below.go
	Followed  bool                // see [history.ChildPoint]
	Settled   bool                // the code gets its failure again; see keepSettled
	timerName string              // see [history.Note]
	refuses   bool                // likewise
	clockRead int64               // likewise
	sinceTry  int32               // likewise
	keyed     *keyedRequest       // of which it is an attempt
	items     []history.Item

	forgotten bool               // the code forgets its undo
	keyUnread bool               // it is a first try whose redo needs a decision; see unreadkeys.go
	repeats   history.StepReason // why a first try needs the permission to repeat steps; empty: it does not

	// retries is the first try of a further one. retriedBy is the newest further try of a first one.
	retries, retriedBy *Decision
	backOff            backOff // of a try that has failed
}

// IsOpen reports whether the instance waited for the outcome of a decision before an episode.
func (d *Decision) IsOpen(before int64) bool {
	return d.Row < before && (d.Outcome == nil || d.OutcomeRow >= before) && (d.CanceledRow < 0 || d.CanceledRow >= before)
}

// MarkUnsent notes that the step was new after an earlier rewind, and has ended while that held it back.
func (d *Decision) MarkUnsent() { d.unsent, d.notBegun = true, true }

// MarkNotBegun notes that no attempt of an open activity has called its function.
func (d *Decision) MarkNotBegun() { d.notBegun = true }

// IsNew reports whether such a step is new after this rewind, too. Otherwise the code gets its failure again.
func (d *Decision) IsNew() bool { return d.unsent && !d.Settled }

// IsWork reports whether a decision started something that may fail.
func (d *Decision) IsWork() bool {
	switch b := d.Body.(type) {
	case *history.TaskScheduled, *history.EntityOperationCalled:
		return true
	case *history.SubOrchestrationInstanceCreated:
		return !b.Detached
	}
	return false
}

// Failed reports whether what the decision started must run again. The end of a step that was asked
// to end is what the code wanted.
func (d *Decision) Failed() bool {
	return d.IsWork() && d.Outcome != nil && !Succeeded(d.Outcome.Body) && (d.askedRow < 0 || d.askedRow > d.OutcomeRow)
}

// MayHaveActed reports whether a decision may have had an effect. A child that fails may have done a part of its work.
func (d *Decision) MayHaveActed() bool {
	_, sends := history.IntentOf(d.Body)
	return (sends || d.IsStep()) && d.IsUnclear() || d.Body.Kind() == history.KindSubOrchestrationInstanceCreated
}

// IsStep reports whether a decision started or did something that may fail.
func (d *Decision) IsStep() bool { return d.IsWork() || d.Body.Kind() == history.KindLocalTaskRun }

// EndedIn returns the episode in which the code knew what became of a decision.
func (d *Decision) EndedIn() int64 {
	switch {
	case !d.IsWork():
		return d.Row
	case d.Outcome != nil:
		return d.OutcomeRow
	case d.CanceledRow >= 0:
		return d.CanceledRow
	}
	return math.MaxInt64
}

// failureText returns the message with which a decision has failed, or "".
func (d *Decision) failureText() string {
	if f := d.failure(); f != nil {
		return f.Message
	}
	return ""
}

// failure returns how a decision has failed, or nil.
func (d *Decision) failure() *history.Failure {
	if d.Outcome == nil {
		return history.FailureIn(d.Body) // that of a local activity
	}
	return history.FailureIn(d.Outcome.Body)
}

// HasResult reports whether a decision started work that has succeeded.
func (d *Decision) HasResult() bool {
	if b, ok := d.Body.(*history.LocalTaskRun); ok {
		return b.Failure == nil
	}
	return d.IsWork() && d.Outcome != nil && Succeeded(d.Outcome.Body)
}

// IsUnclear reports whether an attempt may have had its effect. It has not if it has failed clearly, or never began.
func (d *Decision) IsUnclear() bool {
	f := d.failure()
	return (f == nil || f.OutcomeUnclear() || d.isCanceledActivity()) && !f.NotBegun() && !d.notBegun
}

func (d *Decision) Name() string {
	intent, _ := history.IntentOf(d.Body)
	return cmp.Or(intent.Name, history.StepOf(d.Body))
}

// Succeeded reports whether an outcome must not be lost when the instance is rewound.
func Succeeded(outcome history.Body) bool {
	switch outcome.(type) {
	case *history.TaskCompleted, *history.TimerFired, *history.SubOrchestrationInstanceCompleted, *history.EntityOperationCompleted:
		return true
	}
	return false
}

// OutcomeFor returns an outcome as that of another decision.
func OutcomeFor(body history.Body, id int32) history.Body {
	switch b := body.(type) {
	case *history.TaskCompleted:
		return &history.TaskCompleted{TaskID: id, Result: b.Result}
	case *history.TimerFired:
		return &history.TimerFired{TimerID: id, FireAt: b.FireAt}
	case *history.SubOrchestrationInstanceCompleted:
		return &history.SubOrchestrationInstanceCompleted{TaskID: id, Result: b.Result}
	case *history.EntityOperationCompleted:
		return &history.EntityOperationCompleted{TaskID: id, Result: b.Result}
	case *history.TaskFailed:
		return &history.TaskFailed{TaskID: id, Failure: b.Failure}
	case *history.SubOrchestrationInstanceFailed:
		return &history.SubOrchestrationInstanceFailed{TaskID: id, Failure: b.Failure}
	case *history.EntityOperationFailed:
		return &history.EntityOperationFailed{TaskID: id, Failure: b.Failure}
	}
	return body
}

// FailureOf returns the outcome with which a step fails.
func FailureOf(kind history.StepKind, id int32, f *history.Failure) history.Body {
	switch kind {
	case history.StepChild:
		return &history.SubOrchestrationInstanceFailed{TaskID: id, Failure: f}
	case history.StepCall:
		return &history.EntityOperationFailed{TaskID: id, Failure: f}
	}
	return &history.TaskFailed{TaskID: id, Failure: f}
}

// firstTry returns the decision with which its step began.
func (d *Decision) firstTry() *Decision {
	if d.Local != nil {
		return d.Local.First
	}
	return cmp.Or(d.retries, d)
}

// lastTry returns the last decision of its step.
func (d *Decision) lastTry() *Decision {
	if d.Local != nil {
		return d.Local.Last
	}
	return cmp.Or(d.firstTry().retriedBy, d)
}
