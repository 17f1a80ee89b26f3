package partition

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Each orchestration has a row in the list of its task hub, name and status, newest first. So the
// newest failed one among a million completed ones is the first row of a list. A list of everything
// merges these lists; the counts say which there are.
//
// The list of running instances has two halves. An instance that runs is among the moving ones. When
// it has stood still for a while, the leader calls [Settle]: then the instance also gets a row for each
// thing that it waits for. With its next step it is moving again. So running work never pays for these
// rows, and whoever looks for a cause finds the rest among the few moving instances.
//
// Ended instances have another row, by the time when they ended.

// Listing says where an instance stands in the lists.
type Listing uint8

// A listing is one of these, or a status with [listed] and perhaps [standing].
const (
	// NotListed: an older release wrote the instance, and it has no rows in the lists yet.
	NotListed Listing = 0
	// ToBeListed: the next write of the record adds the rows.
	ToBeListed Listing = 1

	listed   Listing = 0x10
	standing Listing = 0x80
)

// Status returns the status in whose list the instance stands.
func (l Listing) Status() history.Status { return history.Status(l &^ (listed | standing)) }

// Stands reports whether the instance has rows for what it waits for.
func (l Listing) Stands() bool { return l&standing != 0 }

// Moves reports whether the instance may need rows for what it waits for; see [Settle].
func (l Listing) Moves() bool { return l&listed != 0 && !l.Stands() && !l.Status().Ended() }

// ListingOf returns where the instances with a status are listed: those that stand still, or those
// that move.
func ListingOf(status history.Status, stands bool) Listing {
	l := listed | Listing(status)
	if stands {
		l |= standing
	}
	return l
}

// ShownStatus returns the status of the instance as users see it.
func (r *Record) ShownStatus() history.Status {
	if !r.Suspended.IsZero() && !r.Status.Ended() {
		return history.Suspended
	}
	return r.Status
}

// List names a list: the instances of a task hub with the same name and listing.
type List struct {
	Hub     history.TaskHub
	Name    string
	Listing Listing
}

// appendNewest appends a position to a key.
func appendNewest(p history.ListPosition, key []byte) []byte {
	key = binary.BigEndian.AppendUint64(key, ^(uint64(rows.Nanos(p.Created)) ^ 1<<63))
	key = append(key, p.ID...)
	return append(key, 0)
}

func parseNewest(b []byte) (history.ListPosition, error) {
	if len(b) < 10 {
		return history.ListPosition{}, fmt.Errorf("%d bytes are too short for a position in a list", len(b))
	}
	id, rest, err := rows.CutText(b[8:])
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes behind a position in a list", len(rest))
	}
	return history.ListPosition{Created: rows.FromNanos(int64(^binary.BigEndian.Uint64(b) ^ 1<<63)), ID: history.InstanceID(id)}, err
}

// prefix begins the keys of a list.
func (l List) prefix(partition uint32, extra int) []byte {
	key := rows.TableKey(partition, TableListed, len(l.Hub)+len(l.Name)+3+extra)
	key = append(append(key, l.Hub...), 0)
	key = append(append(key, l.Name...), 0)
	return append(key, byte(l.Listing))
}

func parseList(b []byte) (l List, rest []byte, err error) {
	hub, rest, err := rows.CutText(b)
	if err != nil {
		return l, nil, err
	}
	name, rest, err := rows.CutText(rest)
	if err == nil && len(rest) == 0 {
		err = fmt.Errorf("key %q has no listing", b)
	}
	if err != nil {
		return l, nil, err
	}
	return List{history.TaskHub(hub), name, Listing(rest[0])}, rest[1:], nil
}

func (r *Record) position(a Address) history.ListPosition {
	return history.ListPosition{Created: r.Created, ID: a.ID}
}

func listKey(a Address, r *Record, l Listing) []byte {
	list := List{a.Hub, r.Name, l}
	return appendNewest(r.position(a), list.prefix(a.Partition, 9+len(a.ID)))
}

// endedKey is the key of an ended instance in the list by the time of the end.
func endedKey(a Address, r *Record) []byte {
	key := rows.TableKey(a.Partition, TableEnded, len(a.Hub)+8+len(a.ID)+2)
	key = append(append(key, a.Hub...), 0)
	key = rows.AppendTime(key, r.Completed)
	return append(append(key, a.ID...), 0)
}

// endedValue has the status of an ended instance, and a further byte if it is kept. So retention passes over it
// without reading its record.
func endedValue(r *Record) []byte {
	value := []byte{rows.EmptyValue[0], rows.EmptyValue[1], byte(r.Listing.Status())}
	if r.IsKept() {
		return append(value, 1)
	}
	return value
}

// writeRecord writes the record of an orchestration, and moves it to the right list.
func writeRecord(s Store, a Address, r *Record) error {
	err := placeInLists(s, a, r)
	if err == nil {
		s.Set(a.RecordKey(), r.Encode())
	}
	return err
}

// placeInLists moves an orchestration to the right list. The caller writes the record.
func placeInLists(s Store, a Address, r *Record) error {
	if !r.Status.Ended() { // it may have been rewound
		releaseUnread(s, a, r)
	}
	if r.Listing == ToBeListed {
		reindex(s, a, r, nil, r.terms())
	}
	if r.Listing != NotListed {
		if err := list(s, a, r, ListingOf(r.ShownStatus(), false)); err != nil {
			return err
		}
		countSize(s, a, r)
	}
	listChecks(s, a, r, r.checkDay())
	return nil
}

// countSize makes the list of an instance count its size as it is now.
func countSize(s Store, a Address, r *Record) {
	if size := r.countedSize(); size != r.counted {
		s.AddSize(TallyKey(listKey(a, r, r.Listing)), size-r.counted)
		r.counted = size
	}
}

// list moves an instance to another place in the lists.
func list(s Store, a Address, r *Record, to Listing) error {
	if r.Listing == to {
		return nil
	}
	if err := unlist(s, a, r); err != nil {
		return err
	}
	r.Listing = to
	s.Set(listKey(a, r, to), rows.EmptyValue)
	if to.Status().Ended() {
		s.Set(endedKey(a, r), endedValue(r))
	}
	return nil
}

// unlist removes an instance from the lists. The caller must not have changed its name, its times and
// what it waited for since it was listed.
func unlist(s Store, a Address, r *Record) error {
	if r.Listing == NotListed || r.Listing == ToBeListed {
		return nil
	}
	key := listKey(a, r, r.Listing)
	if r.Listing.Stands() {
		value, err := s.Get(key)
		if err != nil {
			return err
		}
		waits, err := decodeWaits(value)
		if err != nil {
			return fmt.Errorf("read what %s waited for: %w", a, err)
		}
		for _, w := range waits {
			s.Delete(waitKey(a, r, w))
		}
	}
	s.Delete(key)
	if r.counted != 0 {
		s.AddSize(TallyKey(key), -r.counted)
		r.counted = 0
	}
	if r.Listing.Status().Ended() {
		s.Delete(endedKey(a, r))
	}
	r.Listing = ToBeListed
	return nil
}

// Settle is called when an instance has stood still for a while. It adds a row for each thing that the
// instance waits for.
func Settle(s Store, a Address, r *Record) error {
	waits, err := ReadWaits(s, a, r)
	if err != nil {
		return err
	}
	if err := unlist(s, a, r); err != nil {
		return err
	}
	r.Listing = ListingOf(r.ShownStatus(), true)
	s.Set(listKey(a, r, r.Listing), encodeWaits(waits))
	for _, w := range waits {
		s.Set(waitKey(a, r, w), rows.EmptyValue)
	}
	countSize(s, a, r)
	s.Set(a.RecordKey(), r.Encode())
	return nil
}

// AddToLists gives the rows in the lists to an instance that an older release wrote.
func AddToLists(s Store, a Address, r *Record) error {
	r.Listing = ToBeListed
	if err := measureHistory(s, a, r); err != nil {
		return err
	}
	return writeRecord(s, a, r)
}

// ListRange returns the bounds of the rows of a list that come after a position. The zero position is
// the beginning.
func ListRange(partition uint32, l List, after history.ListPosition) (from, to []byte) {
	return rangeAfter(after, l.prefix(partition, 0))
}

// rangeAfter returns the bounds of the keys that have a prefix, and then a position after p.
func rangeAfter(p history.ListPosition, prefix []byte) (from, to []byte) {
	from, to = prefix, rows.PrefixEnd(prefix)
	if p != (history.ListPosition{}) {
		from = append(appendNewest(p, from), 0)
	}
	return from, to
}

// ParseListKey reads a key of a list.
func ParseListKey(key []byte) (List, history.ListPosition, error) {
	l, rest, err := parseList(key[rows.TableHeader:])
	if err != nil {
		return l, history.ListPosition{}, err
	}
	p, err := parseNewest(rest)
	return l, p, err
}

// Ended is an instance in the list by the time of the end.
type Ended struct {
	Address
	Completed time.Time
	Status    history.Status
	Kept      bool // see [Record.IsKept]
}

// ReadEnded calls fn with the instances of a task hub that ended at or after from and before to, the
// first one first, until it returns false. after is the last one that the caller knows; its zero value
// is the beginning. The zero time is no bound.
func ReadEnded(r Reader, partition uint32, hub history.TaskHub, from, to time.Time, after Ended, fn func(Ended) (bool, error)) error {
	prefix := append(append(rows.TableKey(partition, TableEnded, len(hub)+9), hub...), 0)
	first, last := prefix, rows.PrefixEnd(prefix)
	if !from.IsZero() {
		first = rows.AppendTime(append([]byte(nil), prefix...), from)
	}
	if !to.IsZero() {
		last = rows.AppendTime(append([]byte(nil), prefix...), to)
	}
	if after.ID != "" {
		first = append(append(rows.AppendTime(append([]byte(nil), prefix...), after.Completed), after.ID...), 1)
	}
	return Scan(r, first, last, func(key, value []byte) (bool, error) {
		rest := key[len(prefix):]
		if len(rest) < 10 || len(value) < 3 {
			return false, fmt.Errorf("row %q of the ended instances is too short", key)
		}
		id, _, err := rows.CutText(rest[8:])
		if err != nil {
			return false, err
		}
		return fn(Ended{NewAddress(partition, hub, history.InstanceID(id)), rows.TimeOfKey(rest), history.Status(value[2]), len(value) > 3 && value[3] == 1})
	})
}
