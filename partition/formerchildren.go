package partition

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A former child was asked to end by an execution that has then continued as new. No code awaits it, but it holds back
// a newer child with its ID; see heldchildren.go. Its row stays until its end arrives, or until the instance ends.
// [Record].EndingChildren is set while there are such rows.

// maxFormerChildren bounds them for an instance. The end of each one reads all, and one entry may delete all.
const maxFormerChildren = 1000

func formerChildKey(a Address, number int32) []byte { return rows.NumberedKey(a, TableFormer, number) }

func readFormerChildren(r Reader, a Address, fn func(number int32, c Child) bool) error {
	return rows.ReadNumbered(r, a, TableFormer, decodeChild, fn)
}

// keepFormerChildren is called before an execution continues as new. It reports whether the instance has former children.
func keepFormerChildren(s Store, a Address, r *Record, t Turn) (bool, error) {
	if !r.EndingChildren {
		return false, nil
	}
	used, ended := map[int32]bool{}, map[int32]bool{}
	err := readFormerChildren(s, a, func(number int32, _ Child) bool {
		used[number] = true
		return true
	})
	if err != nil {
		return false, err
	}
	for _, m := range t.Waiting { // these outcomes are dropped, and do not come again
		if taskID, ok := history.OutcomeOf(m.Event.Body); ok {
			ended[taskID] = true
		}
	}
	var ending []Child
	err = ReadChildren(s, a, func(taskID int32, c Child) bool {
		if c.Ending && c.HeldIn == 0 && !ended[taskID] {
			ending = append(ending, c)
		}
		return len(ending) < maxFormerChildren
	})
	for number := int32(0); number < maxFormerChildren && len(ending) > 0; number++ {
		if !used[number] {
			s.Set(formerChildKey(a, number), ending[0].Encode())
			used[number], ending = true, ending[1:]
		}
	}
	return len(used) > 0, err
}

// EndFormerChild takes the end of a child that no code awaits. If that is a former child, it writes the record, and returns
// the starts that have waited for it.
func EndFormerChild(s Store, a Address, r *Record, child history.ExecutionID, now time.Time) (starts []OutboxMessage, found bool, err error) {
	if r == nil || !r.EndingChildren {
		return nil, false, nil
	}
	var last int32
	err = readFormerChildren(s, a, func(number int32, c Child) bool {
		last, found = number, c.Execution == child
		return !found
	})
	if err != nil || !found {
		return nil, false, err
	}
	s.Delete(formerChildKey(a, last))
	var fx Effects
	lastTurn := r.Updated
	r.Updated = now // the time limits of the children count from here
	err = startHeldChildren(s, a, r, nil, &fx)
	if r.Updated = lastTurn; err != nil {
		return nil, false, err
	}
	return fx.Sent, true, writeRecord(s, a, r)
}

// forgetFormerChildren is called when an instance ends.
func forgetFormerChildren(s Store, a Address, r *Record) error {
	if !r.EndingChildren {
		return nil
	}
	from := rows.Key(a, TableFormer, 0)
	return rows.DeleteAll(s, from, rows.PrefixEnd(from))
}
