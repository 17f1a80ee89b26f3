package purged

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Hashes reads and writes the rows of a partition. Only the rows of the slots are in memory. They spare a new
// request all reads.
type Hashes struct {
	partition uint32
	latest    map[history.Slot]time.Time
}

// Open reads the rows of the slots.
func Open(r rows.Reader, partition uint32) (*Hashes, error) {
	h := &Hashes{partition, make(map[history.Slot]time.Time)}
	from := h.prefix(noMinute)
	return h, rows.Scan(r, from, rows.PrefixEnd(from), func(key, value []byte) (bool, error) {
		slot, sent, err := parse(key, value)
		h.latest[slot] = sent
		return true, err
	})
}

// Note records that answers of an instance were purged, and when the newest of their requests was first sent.
func (h *Hashes) Note(s rows.Store, a rows.Address, sent time.Time) error {
	key, slot := h.instanceKey(a, sent), history.SlotOf(a.Hub, a.ID)
	if sent.After(h.latest[slot]) {
		h.latest[slot] = sent
		s.Set(h.key(noMinute, slot), encode(sent))
	} else if noted, err := read(s, key); err != nil || !sent.After(noted) {
		return err
	}
	s.Set(key, encode(sent))
	return nil
}

// Until returns the latest time that is noted for an instance, or zero if none is as late as since. It reads
// once for each minute from since to the latest time of the slot.
func (h *Hashes) Until(r rows.Reader, a rows.Address, since time.Time) (time.Time, error) {
	if len(h.latest) == 0 {
		return time.Time{}, nil
	}
	for t := h.latest[history.SlotOf(a.Hub, a.ID)]; !t.Before(since); t = t.Truncate(time.Minute).Add(-1) {
		if noted, err := read(r, h.instanceKey(a, t)); err != nil || !noted.Before(since) {
			return noted, err
		}
	}
	return time.Time{}, nil
}

// Forget deletes the rows of the minutes before that of a time. Requests that are as old must be refused anyway.
func (h *Hashes) Forget(s rows.Store, before time.Time) error {
	var old []history.Slot
	for slot, sent := range h.latest {
		if minuteOf(sent) < minuteOf(before) {
			old = append(old, slot)
		}
	}
	slices.Sort(old)
	for _, slot := range old {
		delete(h.latest, slot)
		s.Delete(h.key(noMinute, slot))
	}
	return rows.DeleteAll(s, h.prefix(0), h.prefix(minuteOf(before)))
}

// Check calls bad for each row that [Hashes.Until] would not find.
func Check(r rows.Reader, partition uint32, bad func(format string, args ...any)) error {
	h, err := Open(r, partition)
	if err != nil {
		return err
	}
	return rows.Scan(r, h.prefix(0), h.prefix(noMinute), func(key, value []byte) (bool, error) {
		slot, sent, err := parse(key, value)
		if sent.After(h.latest[slot]) {
			bad("a purged instance of slot %d has the time %s, which is later than that of the slot", slot, rows.ClockText(sent))
		}
		return true, err
	})
}

// Describe returns a line about a row. With a nil value it describes the key alone.
func Describe(key, value []byte) (string, error) {
	slot, err := SlotOf(key)
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf("purged-hashes slot %d", slot)
	if len(key) > slotEnd {
		text += fmt.Sprintf(" %x", key[slotEnd:])
	}
	if value == nil {
		return text, nil
	}
	sent, err := decode(value)
	return text + ": " + rows.ClockText(sent), err
}

// SlotOf returns the slot to which a row belongs.
func SlotOf(key []byte) (history.Slot, error) {
	if len(key) < slotEnd {
		return 0, rows.ErrShortKey
	}
	return history.Slot(binary.BigEndian.Uint16(key[slotEnd-2:])), nil
}

const (
	noMinute = math.MaxUint32 // begins the key of a slot
	slotEnd  = rows.TableHeader + 4 + 2
)

func minuteOf(t time.Time) uint32 { return uint32(min(max(t.Unix()/60, 0), noMinute-1)) }

func (h *Hashes) prefix(minute uint32) []byte {
	return binary.BigEndian.AppendUint32(rows.TableKey(h.partition, rows.TablePurgedHashes, 4+2+8), minute)
}

func (h *Hashes) key(minute uint32, slot history.Slot) []byte {
	return binary.BigEndian.AppendUint16(h.prefix(minute), uint16(slot))
}

func (h *Hashes) instanceKey(a rows.Address, sent time.Time) []byte {
	key := h.key(minuteOf(sent), history.SlotOf(a.Hub, a.ID))
	return binary.BigEndian.AppendUint64(key, rows.Hash(0, string(a.Hub), string(a.ID)))
}

// read returns the time in a row, or zero if there is no such row.
func read(r rows.Reader, key []byte) (time.Time, error) {
	value, err := r.Get(key)
	if err != nil || value == nil {
		return time.Time{}, err
	}
	return decode(value)
}

func parse(key, value []byte) (slot history.Slot, sent time.Time, err error) {
	if slot, err = SlotOf(key); err == nil {
		sent, err = decode(value)
	}
	return slot, sent, err
}

func encode(sent time.Time) []byte {
	c := pack.NewRecord(16, 1)
	c.Time(&sent)
	return c.W.Bytes()
}

func decode(value []byte) (sent time.Time, err error) {
	c := pack.OpenRecord(value)
	c.Time(&sent)
	return sent, c.Close()
}
