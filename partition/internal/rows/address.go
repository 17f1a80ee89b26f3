package rows

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Address names an instance and makes the keys of its rows.
type Address struct {
	Partition uint32
	Hub       history.TaskHub
	ID        history.InstanceID
	path      string // slot, hub, 0, ID, 0
}

// NewAddress returns the address of an instance in a partition. Hub and ID must not contain a
// zero byte.
func NewAddress(partition uint32, hub history.TaskHub, id history.InstanceID) Address {
	path := make([]byte, 0, 4+len(hub)+len(id))
	path = binary.BigEndian.AppendUint16(path, uint16(history.SlotOf(hub, id)))
	path = append(path, hub...)
	path = append(path, 0)
	path = append(path, id...)
	path = append(path, 0)
	return Address{Partition: partition, Hub: hub, ID: id, path: string(path)}
}

// String returns "hub/instance".
func (a Address) String() string { return string(a.Hub) + "/" + string(a.ID) }

// Path returns the bytes that name the instance in keys.
func Path(a Address) string { return a.path }

// Key begins a key of the instance's rows, with room for extra more bytes.
func Key(a Address, t Table, extra int) []byte {
	return append(TableKey(a.Partition, t, len(a.path)+extra), a.path...)
}

// CutAddress reads slot, task hub and instance ID from the front of b.
func CutAddress(partition uint32, b []byte) (a Address, rest []byte, err error) {
	if len(b) < 2 {
		return a, nil, fmt.Errorf("key %q is too short for an instance", b)
	}
	slot := binary.BigEndian.Uint16(b)
	hub, rest, err := CutText(b[2:])
	if err != nil {
		return a, nil, err
	}
	id, rest, err := CutText(rest)
	if err != nil {
		return a, nil, err
	}
	a = NewAddress(partition, history.TaskHub(hub), history.InstanceID(id))
	if want := history.SlotOf(a.Hub, a.ID); uint16(want) != slot {
		return a, nil, fmt.Errorf("instance %s stands under slot %d, its slot is %d", a, slot, want)
	}
	return a, rest, nil
}

// ParseAddress returns the instance to which a row belongs, and the rest of the key. It works
// for tables whose keys begin with the instance.
func ParseAddress(key []byte) (Address, []byte, error) {
	if len(key) < TableHeader {
		return Address{}, nil, fmt.Errorf("key %q is too short", key)
	}
	return CutAddress(binary.BigEndian.Uint32(key), key[TableHeader:])
}

// NumberedKey is the key of a row that an instance has for one of its decisions, or for
// another number.
func NumberedKey(a Address, t Table, number int32) []byte {
	return binary.BigEndian.AppendUint32(Key(a, t, 4), uint32(number))
}

// ParseNumberedKey reads a key that NumberedKey made.
func ParseNumberedKey(key []byte) (Address, int32, error) {
	a, rest, err := ParseAddress(key)
	if err == nil && len(rest) != 4 {
		err = fmt.Errorf("%s key of %s has %d bytes behind the instance", Table(key[TableHeader-1]), a, len(rest))
	}
	if err != nil {
		return a, 0, err
	}
	return a, int32(binary.BigEndian.Uint32(rest)), nil
}

// ActivityKey is the key of a pending activity.
func (a Address) ActivityKey(taskID int32) []byte { return NumberedKey(a, TableActivities, taskID) }

// KeptIntents is the first group of [TableKept] that has decisions.
const KeptIntents = 4

// KeptPrefix is what the keys of a group of [TableKept] begin with.
func KeptPrefix(a Address, group uint64) []byte {
	return binary.BigEndian.AppendUint64(Key(a, TableKept, 8+8+4+2), group)
}

// KeptRange returns the range of the keys that partition.ReadKept reads.
func (a Address) KeptRange() (from, to []byte) {
	return KeptPrefix(a, KeptIntents), PrefixEnd(Key(a, TableKept, 0))
}

// Owner is the part of a key that names the instance to which the row belongs. It is the same in
// all tables whose keys begin with the instance.
type Owner string

// Owner returns the part that names the instance in the keys of its rows.
func (a Address) Owner() Owner { return Owner(a.path) }

// Hub returns the task hub of the instance.
func (o Owner) Hub() history.TaskHub {
	hub, _, _ := strings.Cut(string(o[2:]), "\x00") // after the slot
	return history.TaskHub(hub)
}

// RecordKey is the key of the instance's record.
func (a Address) RecordKey() []byte { return Key(a, TableInstances, 0) }
