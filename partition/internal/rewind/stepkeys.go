package rewind

import (
	"github.com/reprise-run/reprise/history"
)

// keyOf returns [Tries].Key for a try, unless an earlier rewind has a row with it.
func (p *Past) keyOf(try, first *Decision) string {
	if first.Row >= p.forkedIn {
		if first.notedKey != "" {
			return first.notedKey
		}
		if key := try.Body.(*history.TaskScheduled).Key; !key.IsZero() {
			return key.String()
		}
	}
	return history.TaskKey(try.execution, first.ID)
}

// NoteLostKeys lists the keys that the history loses, also in earlier rewinds. No other step may get one of them.
func (w *Plan) NoteLostKeys(n *history.Note) error {
	const size = len(history.StepKey{})
	listed := make(map[history.StepKey]bool)
	add := func(key history.StepKey) {
		if !key.IsZero() && !listed[key] {
			listed[key], n.LostKeys = true, append(n.LostKeys, key[:]...)
		}
	}
	for _, events := range w.Past.Rows[w.Cut:] {
		for _, e := range events {
			key, err := e.StepKey()
			if err != nil {
				return err
			}
			if add(key); e.Body.Kind() != history.KindExecutionRewound {
				continue
			}
			earlier, err := e.Note()
			if err != nil {
				return err
			}
			for lost := earlier.LostKeys; len(lost) >= size; lost = lost[size:] {
				add(history.StepKey(lost))
			}
			n.MoreLostKeys = n.MoreLostKeys || earlier.MoreLostKeys
		}
	}
	if n.MoreLostKeys = n.MoreLostKeys || len(listed) > history.MaxLostKeys; n.MoreLostKeys {
		n.LostKeys = nil
	}
	return nil
}

// HasStepKey reports whether a decision is a try of an activity, and has a [history.StepKey].
func (d *Decision) HasStepKey() bool {
	b, ok := d.Body.(*history.TaskScheduled)
	return ok && !b.Key.IsZero()
}
