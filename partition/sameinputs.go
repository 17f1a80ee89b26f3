package partition

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// A step that gets another input after a rewind is another step, and acts a second time. So the engine learns which
// times to overlook, and a rewind is refused if it might change the input of a step that is in force.

// staysDone reports whether a decision must not act again under a new key, and has an input that might change.
func (w *rewinding) staysDone(d *pastDecision) bool {
	return !d.void && w.past.rowOf(d.ID) >= w.cut && d.hasInput() &&
		(d.mayHaveActed() || d.failure() != nil && d.endedIn() < w.failedIn)
}

// mayChange reports whether a decision must not act again, and has an input or a receiver that might change.
func (w *rewinding) mayChange(d *pastDecision) bool {
	intent, _ := history.IntentOf(d.Body)
	return w.staysDone(d) || intent.Target != "" && !d.void && d.mayHaveActed()
}

// times returns [history.Note].Times. The code may not have reached the steps that the last rewind has kept.
func (w *rewinding) times() ([]history.EpisodeTime, error) {
	var lost, earlier []history.EpisodeTime
	for row, events := range w.past.rows {
		if int64(row) >= w.cut && len(events) > 0 {
			lost = append(lost, history.EpisodeTime{Time: events[0].Time})
		}
		for _, e := range events {
			if e.Body.Kind() != history.KindExecutionRewound {
				continue
			}
			note, err := e.Note()
			if err != nil {
				return nil, err
			}
			earlier = note.Times
		}
	}
	all := slices.Compact(append(lost, earlier...))
	return all[:min(len(all), history.MaxRewoundTimes)], nil
}

// whyInterrupted objects to a rewind if the server has ended the last one before its first turn. That end has dropped
// the updates and failures that were returned to the inbox, and the steps that waited for a place.
func (w *rewinding) whyInterrupted() string {
	if !w.past.wasInterrupted() {
		return ""
	}
	return "it was ended after its last rewind, before its code went on, so a step may act twice, and an update may be missing; " +
		"check that, and add --allow-repeats"
}

// objections returns the reasons for which a step might act twice, and "" for those that do not apply.
func (w *rewinding) objections() []string {
	return []string{w.whyInterrupted(), w.whyDated(), w.whyChained(), w.whyUnanswered(), w.whyLaterTime()}
}

// refuseRepeats names each reason, because one option overrules them all.
func refuseRepeats(reasons []string) error {
	if reasons = slices.DeleteFunc(reasons, func(r string) bool { return r == "" }); len(reasons) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrNotRewindable, strings.Join(reasons, "; besides, "))
}

func (w *rewinding) whyLaterTime() string {
	if len(w.afterClock) == 0 {
		return ""
	}
	return fmt.Sprintf("the code has read the clock before %s, which may have acted, and might do so again with a later time; "+
		"to repeat nothing, do the remaining work by hand, or deploy code that gives these steps their recorded input before you allow repeats; "+
		"add --allow-repeats if no input there depends on o.Now(), or if repeats do no harm; with --dry-run, that also names such steps of sub-orchestrations",
		w.afterClock)
}

// stepsAfterClock returns the steps that have acted, and before which the code will read the clock again. Nobody can tell
// what it computes from the time: an input, or the ID of a receiver. left are the steps that earlier rewinds have kept.
func (w *rewinding) stepsAfterClock(left []history.KeptDecision) (names stepnames.List) {
	staying, dated := int64(0), int32(math.MaxInt32)
	for _, events := range w.past.rows[:w.cut] {
		staying += int64(len(events))
	}
	for _, d := range w.inDecidedOrder() {
		if d.clockRead > staying {
			dated = min(dated, d.ID)
		}
		firstTry := d.ID
		if task, ok := d.Body.(*history.TaskScheduled); ok {
			firstTry -= task.SinceFirst
		}
		if firstTry >= dated && w.mayChange(d) {
			names = names.With(d.name())
		}
	}
	for _, d := range left {
		if (d.Done || d.Unclear) && dated < math.MaxInt32 {
			names = names.With(d.Intent.Name)
		}
	}
	return names
}

// whyChained objects to a redo if a step that was not undone has an ID in its input that a redone step has made.
// The search misses short IDs, and whatever the code computes. So in a guarded history, any output counts, also one that
// is still to come.
func (w *rewinding) whyChained() string {
	if len(w.undone) == 0 {
		return ""
	}
	madeBy := make(map[string]*pastDecision) // nil: an input had it first
	var anyMaker, hiddenMaker *pastDecision  // redone steps that may have made an ID, and one that no search would find
	for _, d := range w.inDecidedOrder() {
		if w.past.rowOf(d.ID) < w.cut || d.void && d.undo != nil {
			continue
		}
		input, output := history.PayloadOf(d.Body), history.Payload(nil)
		if d.local != nil {
			input, output = d.local.input, input
		} else if d.hasResult() {
			output = history.PayloadOf(d.outcome.Body)
		}
		unchecked := hiddenMaker
		if hidesIDs(input) || d.local != nil && d.local.digest != "" {
			unchecked = anyMaker
		}
		if unchecked != nil && w.mayChange(d) {
			return fmt.Sprintf("%q was not undone, and nobody can check whether its input or receiver has an output of %q, so a redo might run it twice; %s",
				d.name(), unchecked.name(), repeatOrKeep)
		}
		for _, id := range idsIn(input) {
			if maker := madeBy[id]; maker == nil {
				madeBy[id] = nil
			} else if w.staysDone(d) {
				return fmt.Sprintf("%q was not undone, and its input has an output of %q, so a redo would run it twice; %s",
					d.name(), maker.name(), repeatOrKeep)
			}
		}
		if !d.void {
			continue
		}
		if hidesIDs(output) || w.past.guarded && (len(output) > 0 || !d.hasResult()) {
			anyMaker, hiddenMaker = d, d
		}
		for _, id := range idsIn(output) {
			if _, known := madeBy[id]; !known {
				madeBy[id], anyMaker = d, d
			}
		}
	}
	return ""
}

const repeatOrKeep = "add --allow-repeats if that does no harm, or " + keepOrRestart

func (d *pastDecision) name() string {
	intent, _ := history.IntentOf(d.Body)
	return cmp.Or(intent.Name, history.StepOf(d.Body))
}

var fieldName = regexp.MustCompile(`"[^"]*":`)

// maxSearchedBytes bounds what idsIn reads of a payload, because the partition waits meanwhile.
const maxSearchedBytes = 4 << 10

func hidesIDs(p history.Payload) bool { return p.Encrypted() || len(p) > maxSearchedBytes }

// idsIn returns the words in the values of a payload that look like an ID: they have three bytes, and a digit.
func idsIn(p history.Payload) (ids []string) {
	if p.Encrypted() {
		return nil
	}
	values := fieldName.ReplaceAll(p[:min(len(p), maxSearchedBytes)], nil)
	for word := range bytes.FieldsFuncSeq(values, func(r rune) bool { return strings.ContainsRune(` {}[],"/=`, r) }) {
		if len(word) >= 3 && bytes.ContainsAny(word, "0123456789") {
			ids = append(ids, string(word))
		}
	}
	return ids
}
