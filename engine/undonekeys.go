package engine

import (
	"cmp"
	"maps"

	"github.com/reprise-run/reprise/history"
)

// An undo gets the idempotency key of its step in a tag, so that it can name an effect whose answer was lost.

// stepKey is the idempotency key of a saga's step, without the task hub. The zero value: it has none, or that is not known.
type stepKey struct {
	instance history.InstanceID // a fork may undo a step of the original
	key      string
}

// keyStep is called for each try of an activity. If that is a step of a saga, it notes the key that the leader gives it.
// After a rewind, the decision alone may not tell that; then keyStep returns the key for the note.
func (x *Execution) keyStep(id int32, task *history.TaskScheduled, kept *keptDecision) (noted string) {
	if !x.replay.active {
		task.Tags = x.withUndoneKey(task.Tags)
	}
	step, first := x.current.purpose.does, id-task.SinceFirst
	switch {
	case step == nil:
	case first < x.keys.forkedAt:
		step.key = stepKey{x.self.Instance, history.TaskKey(x.self.Execution, first)}
	case len(step.tries) > 0:
	case !task.Key.IsZero():
		step.key = stepKey{x.self.Instance, task.Key.String()}
	case x.replay.active:
		key := x.noteAt(x.replay.cursor).Key
		if cmp.Or(x.childIDs.rewound, x.self.Execution) == x.self.Execution { // release 0.6 has noted no keys
			key = cmp.Or(key, history.TaskKey(x.self.Execution, id))
		}
		step.key = stepKey{x.self.Instance, key}
	case kept != nil:
		step.key = stepKey{x.self.Instance, kept.Key}
		return kept.Key
	default:
		if step.key = (stepKey{x.self.Instance, history.TaskKey(x.identity.Execution, id)}); x.identity.Execution != x.self.Execution {
			return step.key.key
		}
	}
	return ""
}

// noteOldKey is called for the outcome of an activity. An operator may have given it that of another step, with its key.
func (x *Execution) noteOldKey(id int32, outcome history.Event) {
	if p := x.pending[id]; p != nil && p.purpose.does != nil && outcome.HasNote() {
		step := &p.purpose.does.key
		step.key = cmp.Or(x.noteOf(outcome).Key, step.key)
	}
}

// withUndoneKey returns the tags of an activity that the code calls now. It does not change the map.
func (x *Execution) withUndoneKey(tags map[string]string) map[string]string {
	step := x.current.purpose.undoneKey
	if step == nil || step.key == "" {
		return tags
	}
	with := make(map[string]string, len(tags)+1)
	maps.Copy(with, tags)
	with[history.UndoneKeyTag] = string(x.identity.Hub) + "/" + string(step.instance) + "/" + step.key
	return with
}
