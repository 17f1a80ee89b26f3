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

// noteLostKeys adds the keys that the history loses to those of earlier rewinds. No other step may get one of them.
func (w *Plan) noteLostKeys(n *history.Note) error {
	const size = len(history.StepKey{})
	earlier, listed := n.LostKeys, make(map[history.StepKey]bool)
	add := func(key history.StepKey) {
		if !key.IsZero() && !listed[key] {
			listed[key], n.LostKeys = true, append(n.LostKeys, key[:]...)
		}
	}
	for n.LostKeys = nil; len(earlier) >= size; earlier = earlier[size:] {
		add(history.StepKey(earlier))
	}
	open, _ := w.Past.openLocal() // no row is kept for it, so the code must derive that key again
	for _, d := range w.Past.InDecidedOrder() {
		if d.Row < w.Cut || d == open {
			continue
		}
		key, err := d.StepKey()
		if err != nil {
			return err
		}
		add(key)
	}
	if n.MoreLostKeys = n.MoreLostKeys || len(listed) > history.MaxLostKeys; n.MoreLostKeys {
		n.LostKeys = nil
	}
	for _, s := range w.renewed { // all other requests must get their keys again, or their inputs would differ
		if d := s.step[0]; s.redone && d.keyed != nil {
			add(d.keyed.key)
		}
	}
	return nil
}

// HasStepKey reports whether a decision is a try of an activity, and has a [history.StepKey].
func (d *Decision) HasStepKey() bool {
	b, ok := d.Body.(*history.TaskScheduled)
	return ok && !b.Key.IsZero()
}
