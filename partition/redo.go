package partition

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Each [rewind.Redo] has a row among the reruns, which the code takes with any input. It may also have a kept row with its old
// input, but without an outcome. The step runs once, so taking either row deletes the other.

// keepRedos writes the rows.
func (w *rewinding) keepRedos(inline int) error {
	heights := make(map[string]int32)
	for _, step := range slices.Backward(w.Redos()) {
		k, place := kept{Mark: step.Mark}, uint64(0)
		if d := step.Decided; d != nil {
			// Only a step that may have acted is found if a time in its input differs.
			old := kept{TaskKey: history.TaskKey(history.RewoundExecution(w.r.Execution+"/redo"), d.ID), Input: history.PayloadOf(d.Body), Unclear: true, Mark: step.Mark}
			if old.Intent, _ = history.IntentOf(d.Body); d.Local != nil {
				old.Intent, old.Input = history.LocalIntent(d.Name(), d.Local.Digest), d.Local.Input
			}
			key, err := freeKeptKey(w, intentPrefix(w.a, old.Intent), d.ID)
			if err == nil {
				err = keep(w, w.r, key, old, inline)
			}
			if err != nil {
				return err
			}
			k.Input = key[len(rows.Key(w.a, TableKept, 0)):]
		}
		if step.InPlace {
			place = placeOfRedo(step.Step.Number)
		}
		stack := rerunStack(w.a, w.r, step.Step, place)
		if err := keep(w, w.r, keptKey(stack, heights[string(stack)]), k, inline); err != nil {
			return err
		}
		heights[string(stack)]++
	}
	return nil
}

// placeOfRedo stands for the input in the key of a step that is [rewind.Redo].InPlace.
func placeOfRedo(number int32) uint64 { return ^uint64(number) }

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
	_, err := popRerun(s, a, r, k.Mark.Step, placeOfRedo(k.Mark.Step.Number), 0)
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
