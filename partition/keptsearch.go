package partition

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Only the user's code can tell whether two inputs have the same value, because a codec may encode a value
// differently each time. So the executor gets the kept decisions, and its episode says which of them the code
// has repeated. If it does not say so, as for a worker, equal bytes decide.

// ReadKept returns the kept decisions of an instance that have their input, and its kept items. It applies the decisions
// of g, which may be nil, to local activities; see [Record.Guard].
func ReadKept(r Reader, a Address, g *history.Guard) (all []history.KeptDecision, err error) {
	table := rows.Key(a, TableKept, 0)
	err = rows.ScanWhole(r, rows.KeptPrefix(a, intentGroup), rows.PrefixEnd(table), func(key, value []byte, _ int) (bool, error) {
		k, err := decodeKept(value)
		if err == nil && k.Item != nil {
			all = append(all, history.KeptDecision{Ref: slices.Clone(key[len(table):]), Intent: history.Intent{Name: k.Item.Stream}, Input: slices.Clone(k.Input), Done: true})
		} else if err == nil && k.hasInput() {
			all = append(all, history.KeptDecision{
				Ref: slices.Clone(key[len(table):]), ID: keptID(key), Intent: k.Intent, Input: slices.Clone(k.Input), Done: k.isDone(),
			})
			d := &all[len(all)-1]
			if d.Key = cmp.Or(k.TaskKey, k.DoneKey); k.Intent.Kind == history.KindLocalTaskRun {
				d.Outcome = slices.Clone(k.Outcome)
				if err = k.updateMark(nil, d.ID); err == nil && k.Mark.KeepsFailure(g) {
					failed := &history.LocalTaskRun{Name: k.Intent.Name, Failure: oldFailure(k.Mark)}
					d.Done, d.Outcome = true, history.EncodeEvents([]history.Event{{ID: d.ID, Body: failed}})
				}
			}
			if err == nil {
				d.Unclear, err = k.hasUnclearKey()
			}
		}
		return true, err
	})
	return all, err
}

// keptSearch finds the kept decisions that the decisions of one turn repeat.
type keptSearch struct {
	s Store
	a Address
	r *Record

	compared bool             // see [history.Episode].Compared
	repeats  map[int32][]byte // by decision
	found    map[uint64]bool  // see [keptSearch.hasRows]
	scans    map[history.Intent]*intentScan
}

// intentScan is how far a turn has read the rows with one intent.
type intentScan struct {
	next []byte              // nil: it has read all
	seen map[uint64][][]byte // the keys of the rows that it has passed, by a hash of their input
}

func newKeptSearch(s Store, a Address, r *Record, ep history.Episode) *keptSearch {
	f := &keptSearch{s: s, a: a, r: r, compared: ep.Compared, repeats: make(map[int32][]byte, len(ep.Repeats)), scans: map[history.Intent]*intentScan{}, found: map[uint64]bool{}}
	for _, repeat := range ep.Repeats {
		f.repeats[repeat.ID] = repeat.Ref
	}
	return f
}

// hasRows reports whether there is a row from a group on, and before a key. A scan costs as much as the turn has written,
// so a large turn must not make one in vain for each decision. It also passes the rows that were deleted before, so a
// long loop must find its rows without any.
func (f *keptSearch) hasRows(group uint64, to []byte) (found bool, err error) {
	found, known := f.found[group]
	if !known {
		err = f.s.Scan(rows.KeptPrefix(f.a, group), to, func(_, _ []byte) bool {
			found = true
			return false
		})
		f.found[group] = found
	}
	return found, err
}

// take returns what the instance has kept of a decision, and deletes it. It returns nil if there is nothing.
// Of several equal decisions it prefers the one with the same ID, and then the oldest.
func (f *keptSearch) take(e history.Event, began time.Time) (*kept, error) {
	if ref, ok := f.repeats[e.ID]; ok {
		intent, _ := history.IntentOf(e.Body)
		return f.takeIf(append(rows.Key(f.a, TableKept, len(ref)), ref...), func(k *kept) bool {
			if run, ok := e.Body.(*history.LocalTaskRun); ok {
				intent = history.LocalIntent(run.Name, string(k.Intent.Target))
			}
			return k.Intent == intent
		})
	}
	// A row with an input stands for a whole activity, so a further try must not take that of another one.
	byBytes := !f.compared && !rewind.IsFurtherTry(e.Body)
	if k, err := f.takeHashed(e, began, byBytes); k != nil || err != nil || !byBytes {
		return k, err
	}
	return f.takeEqual(e)
}

// takeIf takes a row, if it exists and fits.
func (f *keptSearch) takeIf(key []byte, fits func(*kept) bool) (*kept, error) {
	k, err := readKept(f.s, key)
	if k == nil || err != nil || !fits(k) {
		return nil, err
	}
	return k, deleteKept(f.s, f.r, key)
}

// takeHashed takes a row by the sameness in its key. withInput allows rows that have their input.
func (f *keptSearch) takeHashed(e history.Event, began time.Time, withInput bool) (*kept, error) {
	same, ok := sameness(e, began)
	if !ok {
		return nil, nil
	}
	var row []byte
	var best *kept
	prefix := rows.KeptPrefix(f.a, same)
	if k, err := f.takeIf(keptKey(prefix, e.ID), func(k *kept) bool { return withInput || !k.hasInput() }); k != nil || err != nil {
		return k, err
	}
	if found, err := f.hasRows(triesEnd, rows.PrefixEnd(rows.Key(f.a, TableKept, 0))); err != nil || !found && same >= triesEnd {
		return nil, err
	}
	err := rows.ScanWhole(f.s, prefix, rows.PrefixEnd(prefix), func(key, value []byte, _ int) (bool, error) {
		k, err := decodeKept(value)
		if err == nil && (withInput || !k.hasInput()) {
			row, best = slices.Clone(key), k
		}
		return best == nil, err
	})
	if err != nil || best == nil {
		return nil, err
	}
	return best, deleteKept(f.s, f.r, row)
}

// takeEqual takes a row with the intent of a decision and the bytes of its input. A turn reads no further than
// it must, and does not scan a row twice.
func (f *keptSearch) takeEqual(e history.Event) (*kept, error) {
	intent, ok := history.IntentOf(e.Body)
	if !ok {
		return nil, nil
	}
	input, prefix := history.PayloadOf(e.Body), intentPrefix(f.a, intent)
	equal := func(k *kept) bool { return k.Intent == intent && bytes.Equal(k.Input, input) }
	if k, err := f.takeIf(keptKey(prefix, e.ID), equal); k != nil || err != nil {
		return k, err
	}
	if found, err := f.hasRows(intentGroup, rows.KeptPrefix(f.a, intentGroup+1)); err != nil || !found {
		return nil, err
	}
	scan := f.scans[intent]
	if scan == nil {
		scan = &intentScan{next: prefix, seen: map[uint64][][]byte{}}
		f.scans[intent] = scan
	}
	for hash := xxhash.Sum64(input); ; {
		if len(scan.seen[hash]) == 0 {
			if err := scan.advance(f.s, rows.PrefixEnd(prefix), hash); err != nil || len(scan.seen[hash]) == 0 {
				return nil, err
			}
		}
		key := scan.seen[hash][0]
		scan.seen[hash] = scan.seen[hash][1:]
		if k, err := f.takeIf(key, equal); k != nil || err != nil {
			return k, err
		}
	}
}

// advance reads on to the next row whose input has a hash.
func (scan *intentScan) advance(r Reader, to []byte, wanted uint64) error {
	from := scan.next
	if from == nil {
		return nil
	}
	scan.next = nil
	return rows.ScanWhole(r, from, to, func(key, value []byte, _ int) (bool, error) {
		k, err := decodeKept(value)
		if err != nil {
			return false, err
		}
		hash := xxhash.Sum64(k.Input)
		scan.seen[hash] = append(scan.seen[hash], slices.Clone(key))
		if hash == wanted {
			scan.next = rows.PrefixEnd(key)
		}
		return hash != wanted, nil
	})
}
