package partition

import (
	"bytes"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The rows of lists are counted, each list by itself. A count is a row of its own, which an entry only
// writes if it changes. A count of 0 has no row. For the counts to be exact, a row of a list is only set if
// it is not there, and only deleted if it is.

// Tally says how many rows a list has, and how many bytes their instances store.
type Tally struct{ Rows, Bytes int64 }

// TallyKey returns the key of the count to which a row belongs, or nil if its table is not counted.
func TallyKey(row []byte) []byte {
	n := listLength(row)
	if n == 0 {
		return nil
	}
	key := make([]byte, 0, n+1)
	key = append(append(key, row[:rows.TableHeader-1]...), byte(TableTallies))
	return append(key, row[rows.TableHeader-1:n]...)
}

// listLength returns how long the beginning of a row's key is that all rows of the same list share.
// It returns 0 if the row is in no list.
func listLength(row []byte) int {
	if len(row) <= rows.TableHeader {
		return 0
	}
	n := rows.TableHeader
	text := func() { n += bytes.IndexByte(row[n:], 0) + 1 }
	switch Table(row[rows.TableHeader-1]) {
	case TableListed: // task hub, name, listing
		text()
		text()
		n++
	case TableWaits: // task hub, kind, target
		text()
		n++
		text()
	default:
		return 0
	}
	return n
}

// CountsMoving reports whether a count is that of a list of moving instances; see [Settle].
func CountsMoving(key []byte) bool {
	return Table(key[rows.TableHeader]) == TableListed && Listing(key[len(key)-1]).Moves()
}

// CountsEnded reports whether a count is that of a list of ended instances.
func CountsEnded(key []byte) bool {
	return Table(key[rows.TableHeader]) == TableListed && Listing(key[len(key)-1]).Status().Ended()
}

// CountsOpen reports whether a count is that of a list of instances that have not ended.
func CountsOpen(key []byte) bool {
	return Table(key[rows.TableHeader]) == TableListed && !CountsEnded(key)
}

// Plus returns the sum of two counts.
func (t Tally) Plus(u Tally) Tally { return Tally{t.Rows + u.Rows, t.Bytes + u.Bytes} }

// Encode returns the stored form.
func (t Tally) Encode() []byte {
	c := pack.NewRecord(16, pack.Count(1, t.Bytes != 0))
	t.fields(c)
	return c.W.Bytes()
}

// DecodeTally reads a count. No row is a count of 0.
func DecodeTally(value []byte) (t Tally, err error) {
	if value == nil {
		return t, nil
	}
	c := pack.OpenRecord(value)
	t.fields(c)
	return t, c.Close()
}

func (t *Tally) fields(c *pack.Codec) {
	pack.Number(c, &t.Rows)
	pack.Number(c, &t.Bytes)
}

// tallyPrefix begins the keys of the counts of a task hub. The empty hub stands for all.
func tallyPrefix(partition uint32, of Table, hub history.TaskHub) []byte {
	key := append(rows.TableKey(partition, TableTallies, len(hub)+2), byte(of))
	if hub == "" {
		return key
	}
	return append(append(key, hub...), 0)
}

// TallyRange returns the range of the counts of a partition's lists of instances.
func TallyRange(partition uint32) (from, to []byte) {
	from = tallyPrefix(partition, TableListed, "")
	return from, rows.PrefixEnd(from)
}

// ParseTallyKey returns the list to which a count belongs.
func ParseTallyKey(key []byte) (List, error) {
	l, _, err := parseList(key[rows.TableHeader+1:])
	return l, err
}

// ReadTallies calls fn with the lists of a task hub that have instances, and their counts, until it returns
// false. The empty hub stands for all.
func ReadTallies(r Reader, partition uint32, hub history.TaskHub, fn func(List, Tally) (bool, error)) error {
	from := tallyPrefix(partition, TableListed, hub)
	return Scan(r, from, rows.PrefixEnd(from), func(key, value []byte) (bool, error) {
		l, err := ParseTallyKey(key)
		if err != nil {
			return false, err
		}
		t, err := DecodeTally(value)
		if err != nil {
			return false, fmt.Errorf("read the length of list %v: %w", l, err)
		}
		return fn(l, t)
	})
}

// ReadWaitTallies calls fn with everything for which instances of a task hub wait that stand still, and
// how many, until it returns false.
func ReadWaitTallies(r Reader, partition uint32, hub history.TaskHub, fn func(history.Wait, int64) (bool, error)) error {
	from := tallyPrefix(partition, TableWaits, hub)
	return Scan(r, from, rows.PrefixEnd(from), func(key, value []byte) (bool, error) {
		rest := key[len(from):]
		if len(rest) == 0 {
			return false, fmt.Errorf("key %q has no kind", key)
		}
		target, _, err := rows.CutText(rest[1:])
		if err != nil {
			return false, err
		}
		t, err := DecodeTally(value)
		if err != nil {
			return false, err
		}
		return fn(history.Wait{Kind: history.WaitKind(rest[0]), Target: target}, t.Rows)
	})
}
