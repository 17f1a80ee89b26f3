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
func (ks *Keys) keyStep(id int32, task *history.TaskScheduled, kept *keptDecision) (noted string) {
	if !ks.x.replay.active {
		task.Tags = ks.withUndoneKey(task.Tags)
	}
	step, first := ks.x.current.purpose.does, id-task.SinceFirst
	switch {
	case step == nil:
	case first < ks.steps.forkedAt:
		step.key = stepKey{ks.x.self.Instance, history.TaskKey(ks.x.self.Execution, first)}
	case len(step.tries) > 0:
	case !task.Key.IsZero():
		step.key = stepKey{ks.x.self.Instance, task.Key.String()}
	case ks.x.replay.active:
		key := ks.x.noteAt(ks.x.replay.cursor).Key
		if cmp.Or(ks.children.rewound, ks.x.self.Execution) == ks.x.self.Execution { // release 0.6 has noted no keys
			key = cmp.Or(key, history.TaskKey(ks.x.self.Execution, id))
		}
		step.key = stepKey{ks.x.self.Instance, key}
	case kept != nil:
		step.key = stepKey{ks.x.self.Instance, kept.Key}
		return kept.Key
	default:
		if step.key = (stepKey{ks.x.self.Instance, history.TaskKey(ks.x.identity.Execution, id)}); ks.x.identity.Execution != ks.x.self.Execution {
			return step.key.key
		}
	}
	return ""
}

// noteOldKey is called for the outcome of an activity. An operator may have given it that of another step, with its key.
func (ks *Keys) noteOldKey(id int32, outcome history.Event) {
	if p := ks.x.pending[id]; p != nil && p.purpose.does != nil && outcome.HasNote() {
		step := &p.purpose.does.key
		step.key = cmp.Or(ks.x.noteOf(outcome).Key, step.key)
	}
}

// withUndoneKey returns the tags of an activity that the code calls now. It does not change the map.
func (ks *Keys) withUndoneKey(tags map[string]string) map[string]string {
	step := ks.x.current.purpose.undoneKey
	if step == nil || step.key == "" {
		return tags
	}
	with := make(map[string]string, len(tags)+1)
	maps.Copy(with, tags)
	with[history.UndoneKeyTag] = string(ks.x.identity.Hub) + "/" + string(step.instance) + "/" + step.key
	return with
}
