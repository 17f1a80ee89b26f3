package rewind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// step has the decisions that people see as one: the tries of an activity, or a single decision.
type step []*Decision

// steps returns all that may act, and the waits that have expired, in the order of their first decisions.
func (p *Past) steps() (all []step) {
	index := make(map[*Decision]int)
	for _, d := range p.InDecidedOrder() {
		if KindOf(d.Body) == "" && !d.hasExpired() {
			continue
		}
		if i, known := index[d.firstTry()]; known {
			all[i] = append(all[i], d)
		} else {
			index[d.firstTry()], all = len(all), append(all, step{d})
		}
	}
	return all
}

// KindOf returns the kind of a decision that may act, and "" for others.
func KindOf(body history.Body) history.StepKind {
	if body.Kind() == history.KindLocalTaskRun {
		return history.StepLocal
	}
	intent, _ := history.IntentOf(body)
	return KindOfIntent(intent)
}

// KindOfIntent is [KindOf] for what a decision asks for.
func KindOfIntent(i history.Intent) history.StepKind {
	if i.Detached {
		return history.StepMessage
	}
	return stepKinds[i.Kind]
}

var stepKinds = map[history.Kind]history.StepKind{
	history.KindTaskScheduled:                   history.StepActivity,
	history.KindLocalTaskRun:                    history.StepLocal,
	history.KindSubOrchestrationInstanceCreated: history.StepChild,
	history.KindEntityOperationCalled:           history.StepCall,
	history.KindEventSent:                       history.StepMessage,
	history.KindEntityOperationSignaled:         history.StepMessage,
}

func (s step) first() *Decision { return s[0].firstTry() }
func (s step) last() *Decision  { return s[len(s)-1] }
func (s step) number() int32    { return s[0].ID }

func (s step) kind() history.StepKind { return cmp.Or(KindOf(s[0].Body), history.StepWait) }

func (s step) name() string {
	if s.kind() == history.StepWait {
		return cmp.Or(s[0].timerName, "timer")
	}
	return s[0].Name()
}

func (s step) completed() bool {
	tries := s[0].Tries
	return s.kind() == history.StepMessage || slices.ContainsFunc(s, (*Decision).HasResult) || tries != nil && tries.Result != nil
}

// mayHaveActed reports whether the step may have had an effect. A child that fails may have done a part of its work.
func (s step) mayHaveActed() bool {
	if s.kind() == history.StepChild {
		return !s[0].failure().NotBegun() && !s[0].notBegun
	}
	return s.completed() || slices.ContainsFunc(s, (*Decision).MayHaveActed)
}

// shownFailureBytes bounds [history.PlannedStep].Failure.
const shownFailureBytes = 120

// describe says what had become of a step, unless it was undone.
func (s step) describe() history.PlannedStep {
	intent, _ := history.IntentOf(s[0].Body)
	line := history.PlannedStep{Number: s.number(), Kind: s.kind(), Name: s.name(), Target: intent.Target}
	f := s.last().failure()
	switch {
	case s[0].hasExpired():
		line.Before = history.WasExpired
	case line.Kind == history.StepWait:
		line.Before = history.WasUnexpired
	case s.completed():
		line.Before, f = history.WasCompleted, nil
	case slices.ContainsFunc(s, (*Decision).IsUnclear) && !s.isRolledBack():
		line.Before = history.WasUnknown
	case f == nil || s.last().awaited && f.NotBegun():
		line.Before, f = history.WasCanceled, nil
	default:
		line.Before = history.WasFailed
	}
	if f != nil {
		line.Failure = ShownFailure(f)
	}
	return line
}

// isRolledBack reports whether it is an operation of an entity that has failed. That changes nothing, even with a
// panic, unless the operation says that its outcome is unknown.
func (s step) isRolledBack() bool {
	f := s.last().failure()
	if s.kind() != history.StepCall || f == nil {
		return false
	}
	for one := range f.All() {
		if one.MayHaveActed || one.Type == history.FailureOutcomeUnknown || one.Code == outcomeUnknownCode {
			return false
		}
	}
	return true
}

// outcomeUnknownCode is that of the authoring API's ErrOutcomeUnknown.
const outcomeUnknownCode = "reprise.outcome_unknown"

// ShownFailure returns what a plan says of a failure.
func ShownFailure(f *history.Failure) string {
	text, _, _ := strings.Cut(f.Text(), "\n")
	return history.Shorten(text, shownFailureBytes)
}

// undosByStep returns the undo of each step that may have one in force, by the ID of the step's decisions.
func (p *Past) undosByStep() map[int32]*Undo {
	all := make(map[int32]*Undo)
	for _, u := range p.Undos {
		if u.MayHaveActed() {
			for _, id := range u.Tries {
				all[id] = u
			}
		}
	}
	return all
}

// withUndo corrects the line of a step whose undo has not completed. The rule treats it as undone, but people must not.
func (s step) withUndo(line history.PlannedStep, u *Undo) history.PlannedStep {
	if u != nil && (line.Before == history.WasUndone || line.Reason == history.ReasonUndone) && outcomeOfUndo(u.By) != history.WasUndone {
		if line.Before, line.Failure = history.WasMaybeUndone, ""; line.Reason == history.ReasonStaysUndone {
			line.Reason = whyUnchanged(s.describe().Before)
		}
	}
	return line
}
