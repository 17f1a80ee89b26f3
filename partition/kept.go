package partition

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// When an instance is rewound, its history loses its end. What was decided there may have had its
// effect: an activity has its result, a message was sent. So each of these decisions is kept in a row.
// If the code decides the same again, it gets the outcome at once, and nothing happens a second time.
// A child is the same only if it has the same ID; [history.KeptChild] gives it a generated one again.
// keptsearch.go finds the row of a decision, and keptkeys.go has the keys.

// kept is a decision that an instance made before it was rewound.
type kept struct {
	// Outcome is the event with the outcome, in stored form. Empty: there is none.
	Outcome []byte
	// TaskKey is the key of an activity that must run again, see [Activity].TaskKey.
	TaskKey string
	// Intent and Input say what was decided. Without them, only the key of the row says that.
	Intent history.Intent
	Input  history.Payload
	// Unclear says that an activity may have acted under TaskKey.
	Unclear bool
	// UnclearChild is the [history.Note].Unclear of a child.
	UnclearChild history.ExecutionID
	// Mark and Held are for the guard. A rewind of an older release may have left no Mark; see [kept.updateMark].
	Mark *rewind.Mark
	Held *holding
	// Item is set if this is no decision, but an item of a stream. Input is its value.
	Item *history.ItemSpan
	// DoneKey is the key with which an activity has succeeded, for its undo.
	DoneKey string
	// Reason is why the instance is rewound. It is not stored.
	Reason string
}

func (k *kept) hasInput() bool { return k.Intent.Kind != 0 }

// isDone reports whether the decision has had its effect, so that nothing happens when the code repeats it.
func (k *kept) isDone() bool { return len(k.Outcome) > 0 || onlySends(k.Intent) && !k.Mark.IsRedone() }

// onlySends reports whether a decision has no outcome.
func onlySends(i history.Intent) bool {
	return i.Kind == history.KindEventSent || i.Kind == history.KindEntityOperationSignaled || i.Kind == history.KindUpdateCompleted || i.Detached
}

// hasUnclearKey returns [history.KeptDecision].Unclear.
func (k *kept) hasUnclearKey() (bool, error) {
	if k.Unclear || k.Intent.Kind != history.KindTaskScheduled || k.TaskKey == "" || !k.isDone() {
		return k.Unclear, nil
	}
	outcome, err := rows.DecodeEvent(k.Outcome)
	failure := history.FailureIn(outcome.Body)
	return failure != nil && failure.OutcomeUnclear(), err
}

func (k *kept) encode() []byte {
	fields := 2
	switch {
	case k.DoneKey != "":
		fields = 13
	case k.Item != nil:
		fields = 12
	case k.Mark != nil || k.Held != nil:
		fields = 11
	case k.UnclearChild != "":
		fields = 9
	case k.Unclear:
		fields = 8
	case k.hasInput():
		fields = 7
	}
	c := pack.NewRecord(32+len(k.Outcome)+len(k.TaskKey)+len(k.Intent.Target)+len(k.Intent.Name)+len(k.Input), fields)
	k.fields(c)
	return c.W.Bytes()
}

func decodeKept(value []byte) (*kept, error) {
	k := &kept{}
	c := pack.OpenRecord(value)
	k.fields(c)
	return k, c.Close()
}

func (k *kept) fields(c *pack.Codec) {
	pack.Binary(c, &k.Outcome)
	pack.Text(c, &k.TaskKey)
	// Written only together:
	pack.Number(c, &k.Intent.Kind)
	pack.Text(c, &k.Intent.Target)
	pack.Text(c, &k.Intent.Name)
	c.Bool(&k.Intent.Detached)
	pack.Binary(c, &k.Input)
	c.Bool(&k.Unclear)
	pack.Text(c, &k.UnclearChild)
	rewind.MarkField(c, &k.Mark)
	holdingField(c, &k.Held)
	rows.ValueField(c, &k.Item)
	pack.Text(c, &k.DoneKey)
}

// keep writes a row, which may exist.
func keep(s Store, r *Record, key []byte, k kept, inline int) error {
	there, err := s.Get(rows.PieceKey(key, 0))
	if err != nil {
		return err
	}
	if there == nil {
		r.Kept++
	}
	rows.SetWithin(s, key, k.encode(), inline)
	return nil
}

// keepBeside writes a new row. An earlier rewind may have left one with the same ID. Then the new one gets an ID
// that no decision has: it only says which of several equal rows comes first.
func keepBeside(s Store, r *Record, prefix []byte, id int32, k kept, inline int) error {
	key, err := freeKeptKey(s, prefix, id)
	if err != nil {
		return err
	}
	return keep(s, r, key, k, inline)
}

// freeKeptKey returns the key for [keepBeside].
func freeKeptKey(s Reader, prefix []byte, id int32) ([]byte, error) {
	for ; ; id += maxPastEvents {
		key := keptKey(prefix, id)
		if there, err := s.Get(rows.PieceKey(key, 0)); there == nil || err != nil {
			return key, err
		}
	}
}

// readKept returns a row, or nil.
func readKept(r Reader, key []byte) (*kept, error) {
	value, err := rows.Read(r, key)
	if err != nil || value == nil {
		return nil, err
	}
	return decodeKept(value)
}

// readKeptByID returns the rows with a prefix.
func readKeptByID(s Reader, r *Record, prefix []byte) (map[int32]*kept, error) {
	if r.Kept == 0 {
		return nil, nil
	}
	all := make(map[int32]*kept)
	err := rows.ScanWhole(s, prefix, rows.PrefixEnd(prefix), func(key, value []byte, _ int) (_ bool, err error) {
		all[keptID(key)], err = decodeKept(value)
		return true, err
	})
	return all, err
}

// deleteKept deletes a row, if it exists.
func deleteKept(s Store, r *Record, key []byte) error {
	first, err := s.Get(rows.PieceKey(key, 0))
	if err != nil || first == nil {
		return err
	}
	rows.Delete(s, key, int(binary.BigEndian.Uint16(first[2:])))
	r.Kept--
	return nil
}

// useKept gives a decision the outcome that the same decision had before the instance was rewound. It
// returns true if nothing else must be done for the decision.
func useKept(s Store, a Address, r *Record, e history.Event, t Turn, fx *Effects) (done bool, err error) {
	if fx.kept == nil {
		fx.kept = newKeptSearch(s, a, r, t.Episode)
	}
	fx.again, err = fx.kept.take(e, t.Began)
	if r.guard != nil && err == nil {
		err = cmp.Or(fx.again.updateMark(r.guard.claims, e.ID), forgetRedo(s, a, r, fx.again))
	}
	if b, ok := e.Body.(*history.TaskScheduled); ok && err == nil {
		fx.again, err = continueTries(s, a, r, e.ID, b, fx.again)
	}
	if fx.again != nil {
		r.claimCheck(fx.again.Mark, e.ID)
	}
	if r.claim(fx.again); err != nil || fx.again == nil || e.Body.Kind() == history.KindLocalTaskRun {
		return false, err
	}
	if len(fx.again.Outcome) > 0 {
		r.guard.noteOldAnswer(e)
		return true, cmp.Or(stayUnsent(s, a, r, fx.again.Mark, e.ID), returnOutcome(fx.again, e.ID, "", fx))
	}
	intent, _ := history.IntentOf(e.Body)
	return onlySends(intent) && !fx.again.Mark.IsRedone(), nil // the receiver has it
}

// returnOutcome gives a decision the outcome of a kept one. key is its [history.Note].Key.
func returnOutcome(k *kept, id int32, key string, fx *Effects) error {
	outcome, err := rows.DecodeEvent(k.Outcome)
	if read := outcome.KeyWasRead(); err == nil && (key != "" || read) { // the outcome loses its attempts
		var note history.Note
		note, err = outcome.Note()
		note.Key, note.KeyRead = cmp.Or(key, note.Key), read
		outcome.Extra = note.Extra()
	}
	if err == nil {
		outcome.Body = rewind.OutcomeFor(outcome.Body, id)
		fx.Returned = append(fx.Returned, &InboxMessage{Event: outcome, old: true})
	}
	return err
}

// keepForRewind is called when an instance ends. If it has not completed, it keeps the outcomes that it
// has not taken. So their activities need not run again if it is rewound. What an earlier rewind has kept stays in any
// case, because only these rows have the old keys of some steps.
func keepForRewind(s Store, a Address, r *Record, t Turn, fx *Effects) error {
	returned := fx.Returned
	fx.Returned = nil
	if r.Status == history.Completed && r.HistoryOf != "" {
		return nil
	} else if r.Status == history.Completed {
		return forgetAllButUntaken(s, a, r)
	}
	copied := int64(0)
	for _, m := range slices.Concat(t.Waiting, returned) {
		if m.Event.Body.Kind() == history.KindEntityOperationFailed { // a rewind must know that it may send the call again
			if err := keepReply(s, a, r, m, briefCarried); err != nil {
				return err
			}
		}
		if !rewind.Succeeded(m.Event.Body) {
			continue
		}
		if copied += payloadBytes(m) + int64(history.AttemptBytes(m.Event.Body)); copied > maxCopiedBytes {
			break // the other activities run again
		}
		if err := keepLate(s, a, r, m.Event, briefCarried); err != nil {
			return err
		}
	}
	return nil
}

// keepLate keeps an outcome that the history does not get.
func keepLate(s Store, a Address, r *Record, outcome history.Event, inline int) error {
	id, _ := history.OutcomeOf(outcome.Body)
	return keep(s, r, keptKey(rows.KeptPrefix(a, lateGroup), id), kept{Outcome: history.EncodeEvents([]history.Event{outcome})}, inline)
}

// maxCopiedBytes is how much payload an instance may copy at once when it ends or is rewound. The log
// takes only so many pieces of large rows in a row.
const maxCopiedBytes = 64 << 20

// forgetGroups deletes the rows with some prefixes.
func forgetGroups(s Store, r *Record, prefixes ...[]byte) error {
	for _, prefix := range prefixes {
		before := r.Kept
		err := rows.ScanWhole(s, prefix, rows.PrefixEnd(prefix), func(_, _ []byte, _ int) (bool, error) {
			r.Kept--
			return true, nil
		})
		if err == nil && r.Kept < before {
			err = rows.DeleteAll(s, prefix, rows.PrefixEnd(prefix))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// forgetKept deletes what an instance has kept.
func forgetKept(s Store, a Address, r *Record) error {
	if r.Kept == 0 {
		return nil
	}
	r.Kept = 0
	from, progress := rows.Key(a, TableKept, 0), rows.Key(a, TableProgress, 0)
	return errors.Join(rows.DeleteAll(s, from, rows.PrefixEnd(from)), rows.DeleteAll(s, progress, rows.PrefixEnd(progress)))
}

// forgetAllButUntaken is [forgetKept] for a run that completes. The row of [keepUntaken] stays, because people need it.
func forgetAllButUntaken(s Store, a Address, r *Record) error {
	if r.Kept == 0 {
		return nil
	}
	there, err := s.Get(rows.PieceKey(untakenKey(a), 0))
	if err != nil {
		return err
	}
	if there == nil {
		return forgetKept(s, a, r)
	}
	r.Kept = 1
	all, untaken, progress := rows.Key(a, TableKept, 0), rows.KeptPrefix(a, untakenGroup), rows.Key(a, TableProgress, 0)
	return errors.Join(rows.DeleteAll(s, all, untaken), rows.DeleteAll(s, rows.PrefixEnd(untaken), rows.PrefixEnd(all)),
		rows.DeleteAll(s, progress, rows.PrefixEnd(progress)))
}
