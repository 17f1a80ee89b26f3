//go:build long

package sim

import (
	"hash/crc32"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/schedule"
)

// forgetfulLog loses or changes some of the writes that a leader proposes, in the same way on every replica.
type forgetfulLog struct {
	leader.Log
	loses  func(kind pebble.InternalKeyKind, key []byte) bool
	change func(key, value []byte) []byte
}

// losingWrites plants a forgetfulLog.
func losingWrites(loses func(kind pebble.InternalKeyKind, key []byte) bool) Bug {
	return inLog(func(l leader.Log) leader.Log { return forgetfulLog{Log: l, loses: loses} })
}

// changingWrites plants a forgetfulLog that loses nothing.
func changingWrites(change func(key, value []byte) []byte) Bug {
	return inLog(func(l leader.Log) leader.Log { return forgetfulLog{Log: l, change: change} })
}

func (l forgetfulLog) Propose(batch []byte) (uint64, error) {
	var all, rest pebble.Batch
	if err := all.SetRepr(batch); err != nil {
		return 0, err
	}
	for r := all.Reader(); ; {
		kind, key, value, ok, err := r.Next()
		if err != nil {
			return 0, err
		}
		if !ok {
			return l.Log.Propose(rest.Repr())
		}
		if l.loses != nil && l.loses(kind, key) {
			continue
		}
		switch kind {
		case pebble.InternalKeyKindSet:
			if l.change != nil {
				value = l.change(key, value)
			}
			err = rest.Set(key, value, nil)
		case pebble.InternalKeyKindDelete:
			err = rest.Delete(key, nil)
		case pebble.InternalKeyKindRangeDelete:
			err = rest.DeleteRange(key, value, nil)
		default:
			panic(kind)
		}
		if err != nil {
			return 0, err
		}
	}
}

// someListed finds one in 50 new rows of the lists.
func someListed(kind pebble.InternalKeyKind, key []byte) bool {
	return kind == pebble.InternalKeyKindSet && tableOf(key) == partition.TableListed && crc32.ChecksumIEEE(key)%50 == 0
}

// deletedAnswers finds what deletes a remembered answer: a purge, or its age.
func deletedAnswers(kind pebble.InternalKeyKind, key []byte) bool {
	return kind == pebble.InternalKeyKindDelete && tableOf(key) == partition.TableAnswers
}

// keptResults finds what an instance keeps when it is rewound.
func keptResults(kind pebble.InternalKeyKind, key []byte) bool {
	return kind == pebble.InternalKeyKindSet && tableOf(key) == partition.TableKept
}

// someTallies finds one in five new counts of the lists.
func someTallies(kind pebble.InternalKeyKind, key []byte) bool {
	return kind == pebble.InternalKeyKindSet && tableOf(key) == partition.TableTallies && crc32.ChecksumIEEE(key)%5 == 0
}

// wakeUps finds the timers that wake schedules. The leader that writes one still knows it; the next one does not.
func wakeUps(kind pebble.InternalKeyKind, key []byte) bool {
	if kind != pebble.InternalKeyKindSet || tableOf(key) != partition.TableTimers {
		return false
	}
	t, err := partition.ParseTimer(key)
	return err == nil && t.Kind == partition.SignalTimer && strings.HasPrefix(string(t.Address.ID), string(schedule.EntityID("")))
}
