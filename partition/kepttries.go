package partition

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The key of an activity follows from the execution and the ID of the first try, and a rewind changes both. The history does not
// have the key. So an activity that goes on under an older key has a row with it, for its further tries and for
// the next rewind.

// keepTries writes the rows of the activities that have begun before the cut, and that may run again. The record
// must have the new execution.
func (w *rewinding) keepTries() error {
	for _, d := range w.Past.InDecidedOrder() {
		if !w.SharesTries(d) {
			continue
		}
		t := d.Tries
		k := kept{TaskKey: t.Key, Mark: w.MarkOf(d)}
		if t.Result != nil {
			k.Outcome = history.EncodeEvents([]history.Event{*t.Result})
		} else if t.Failure != nil {
			k.Outcome = history.EncodeEvents([]history.Event{*t.Failure})
		}
		if err := keep(w, w.r, keptKey(triesPrefix(w.a, w.r.Execution), t.First.ID), k, briefCarried); err != nil {
			return err
		}
	}
	return nil
}

// continueTries returns what a try gets: from its own kept decision, which may be nil, or from the earlier tries
// of its activity. It notes the key for later ones.
func continueTries(s Store, a Address, r *Record, id int32, b *history.TaskScheduled, own *kept) (*kept, error) {
	key := keptKey(triesPrefix(a, r.Execution), id-b.SinceFirst)
	if b.SinceFirst > 0 {
		shared, err := readKept(s, key)
		switch {
		case err != nil:
			return nil, err
		case shared == nil:
		case len(shared.Outcome) > 0:
			if outcome, err := rows.DecodeEvent(shared.Outcome); err != nil || !rewind.Succeeded(outcome.Body) {
				return shared, err // more tries may follow
			}
			return shared, deleteKept(s, r, key)
		case own == nil || len(own.Outcome) == 0:
			return shared, nil
		}
	}
	if own == nil || own.TaskKey == "" && (len(own.Outcome) > 0 || own.Mark != nil) { // a settled failure has both, a redone step neither
		return own, nil
	}
	return own, keep(s, r, key, kept{TaskKey: own.TaskKey, Outcome: own.Outcome, Mark: own.Mark.Claimed()}, rows.UnsplitBytes)
}

// readSharedTries returns the rows of the present execution, by the ID of the first try.
func readSharedTries(s Reader, a Address, r *Record) (map[int32]rewind.SharedTries, error) {
	stored, err := readKeptByID(s, r, triesPrefix(a, r.Execution))
	all := make(map[int32]rewind.SharedTries)
	for id, k := range stored {
		shared := rewind.SharedTries{Key: k.TaskKey}
		if len(k.Outcome) > 0 {
			outcome, err := rows.DecodeEvent(k.Outcome)
			if err != nil {
				return nil, err
			}
			if rewind.Succeeded(outcome.Body) {
				shared.Result = &outcome
			}
		}
		all[id] = shared
	}
	return all, err
}
