package partition

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// maxWaitRows is how many rows of a kind [ReadWaits] reads. An instance that waits for more activities
// may miss those behind them in lists.
const maxWaitRows = 1000

// ReadWaits returns everything for which an instance waits, sorted and without repetitions.
func ReadWaits(r Reader, a Address, rec *Record) ([]history.Wait, error) {
	if rec.Status.Ended() {
		return nil, nil
	}
	var all []history.Wait
	add := func(kind history.WaitKind, target string) {
		all = append(all, history.Wait{Kind: kind, Target: target})
	}
	if !rec.Suspended.IsZero() {
		add(history.WaitsForResume, "")
	}
	switch rec.Parked.Cause {
	case NotParked:
	case NeedsDecision:
		add(history.WaitsForDecision, "")
	case NoRoom:
		add(history.WaitsForCapacity, "")
	default:
		add(history.WaitsForCode, "")
	}
	for _, name := range rec.Awaits {
		add(history.WaitsForEvent, name)
		if _, ok := rec.OutstandingEvent(name); ok {
			add(history.WaitsForResend, name)
		}
	}
	for _, name := range rec.Updates {
		add(history.WaitsForUpdate, name)
	}
	for _, retry := range rec.Retries {
		all = append(all, retry.Wait())
	}
	if rec.Quiet {
		all = append(all, quietWait)
	}
	if rec.Timers > 0 || rec.StartArmed {
		add(history.WaitsForTimer, "")
	}
	if rec.Place.Waits() {
		add(history.WaitsForQueue, rec.Place.Entry.Queue)
	}
	if rec.Children > 0 {
		add(history.WaitsForChild, "")
	}
	left := 0
	more := func() bool { left--; return left > 0 }
	var err error
	if rec.Activities > 0 {
		left = maxWaitRows
		err = ReadActivities(r, a, func(_ int32, x *Activity) bool { add(history.WaitsForActivity, x.Name); return more() })
	}
	if rec.Calls > 0 && err == nil {
		left = maxWaitRows
		err = ReadCalls(r, a, func(_ int32, x Call) bool { add(history.WaitsForEntity, string(x.Target)); return more() })
	}
	if rec.Sections > 0 && err == nil {
		err = ReadSections(r, a, func(_ int32, x *Section) bool {
			if !x.Entered {
				add(history.WaitsForLock, string(x.LockSet[x.Acquired]))
			}
			return true
		})
	}
	slices.SortFunc(all, history.Wait.Compare)
	return slices.Compact(all), err
}

// encodeWaits returns the value of an instance's row in the list of those that stand still.
func encodeWaits(waits []history.Wait) []byte {
	c := pack.NewRecord(8+16*len(waits), 2*len(waits))
	for i := range waits {
		pack.Number(c, &waits[i].Kind)
		pack.Text(c, &waits[i].Target)
	}
	return c.W.Bytes()
}

func decodeWaits(value []byte) (waits []history.Wait, err error) {
	c := pack.OpenRecord(value)
	for c.Left > 0 && c.R.Err() == nil {
		var w history.Wait
		pack.Number(c, &w.Kind)
		pack.Text(c, &w.Target)
		waits = append(waits, w)
	}
	return waits, c.Close()
}

// waitPrefix begins the keys of the instances that wait for the same.
func waitPrefix(partition uint32, hub history.TaskHub, w history.Wait, extra int) []byte {
	key := rows.TableKey(partition, TableWaits, len(hub)+1+1+len(w.Target)+1+extra)
	key = append(append(key, hub...), 0)
	key = append(key, byte(w.Kind))
	return append(append(key, w.Target...), 0)
}

func waitKey(a Address, r *Record, w history.Wait) []byte {
	return appendNewest(r.position(a), waitPrefix(a.Partition, a.Hub, w, 9+len(a.ID)))
}

// WaitRange returns the bounds of the instances that stand still and wait for the same, after a
// position. The zero position is the beginning.
func WaitRange(partition uint32, hub history.TaskHub, w history.Wait, after history.ListPosition) (from, to []byte) {
	from = waitPrefix(partition, hub, w, 0)
	to = rows.PrefixEnd(from)
	if after != (history.ListPosition{}) {
		from = append(appendNewest(after, from), 0)
	}
	return from, to
}

// ParseWaitKey reads the key of an instance that waits for something.
func ParseWaitKey(key []byte) (hub history.TaskHub, w history.Wait, p history.ListPosition, err error) {
	text, rest, err := rows.CutText(key[rows.TableHeader:])
	if err != nil {
		return "", w, p, err
	}
	if len(rest) == 0 {
		return "", w, p, fmt.Errorf("key %q has no kind", key)
	}
	target, after, err := rows.CutText(rest[1:])
	if err != nil {
		return "", w, p, err
	}
	p, err = parseNewest(after)
	return history.TaskHub(text), history.Wait{Kind: history.WaitKind(rest[0]), Target: target}, p, err
}

// SettledAfter is how long an instance must have stood still before [Settle].
const SettledAfter = 10 * time.Second
