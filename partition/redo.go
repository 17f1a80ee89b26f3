package partition

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Each step that [rewind.Mark.IsRedone] has a row among the reruns, which the code takes with any input. It may also have a kept row with its old
// input, but without an outcome. The step runs once, so taking either row deletes the other.

// keepOldInput writes the kept row of a rerun, and returns the end of its key.
func (w *rewinding) keepOldInput(step rewind.Rerun, inline int) (ref []byte, _ error) {
	d := step.Decided
	old := kept{Input: history.PayloadOf(d.Body), Mark: step.Mark}
	if old.Intent, _ = history.IntentOf(d.Body); d.Local != nil {
		old.Intent, old.Input = history.LocalIntent(d.Name(), d.Local.Digest), d.Local.Input
	}
	if step.IsRedone() { // only a step that may have acted is found if a time in its input differs
		old.TaskKey, old.Unclear = history.TaskKey(history.RewoundExecution(w.r.Execution+"/redo"), d.ID), true
	}
	key, err := freeKeptKey(w, intentPrefix(w.a, old.Intent), d.ID)
	if err != nil {
		return nil, err
	}
	return key[len(rows.Key(w.a, TableKept, 0)):], keep(w, w.r, key, old, inline)
}

// takeOldInput deletes the kept row that belongs to a rerun, if it has one. It returns false if the code has taken that.
func takeOldInput(s Store, a Address, r *Record, rerun *kept) (bool, error) {
	if len(rerun.Input) == 0 {
		return true, nil
	}
	before := r.Kept
	err := deleteKept(s, r, append(rows.Key(a, TableKept, len(rerun.Input)), rerun.Input...))
	return r.Kept < before, err
}

// forgetRedo deletes the rerun of a redone step whose kept row the code has taken. k may be any kept row, or nil.
func forgetRedo(s Store, a Address, r *Record, k *kept) error {
	if k == nil || !k.hasInput() || !k.Mark.IsRedone() {
		return nil
	}
	_, err := popRerun(s, a, r, k.Mark.Step, rewind.PlaceOfRedo(k.Mark.Step.Number), 0)
	return err
}

// dropMessages leaves a trace of each message that the operator has dropped. The caller of an update gets an error, unless
// it has its reply.
func (w *rewinding) dropMessages(fx *Effects) error {
	replied := make(map[string]bool)
	for _, d := range w.Past.Decisions {
		if u, ok := d.Body.(*history.UpdateCompleted); ok {
			replied[u.Request] = true
		}
	}
	for _, m := range slices.DeleteFunc(slices.Clone(w.Messages), func(m rewind.Message) bool { return m.Choice != history.Drop }) {
		why := &history.Failure{Message: "a rewind has dropped it, because it came after a step that runs again", NonRetriable: true}
		u, ok := m.Body.(*history.UpdateRequested)
		if !ok {
			fx.Withheld = append(fx.Withheld, history.FailedSignal{Operation: m.Name, Time: w.now, Input: history.PayloadOf(m.Body), Failure: why})
		} else if !replied[u.Request] {
			reply := &history.UpdateCompleted{Request: u.Request, Sent: u.Sent, Name: u.Name, Failure: why}
			if err := RecordReply(w, w.a, w.r.keyForm(), w.r.StartedAs(), reply, false); err != nil {
				return err
			}
			fx.Replied = append(fx.Replied, reply)
		}
	}
	return nil
}
