package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Failed signals follow their ID, and the sums of the logs are made anew. A signal that its log numbers becomes an own row
// of its entity, so no bound of a log deletes it. A restored cluster has [history.UnhandledLevel] once it runs.

// failedDealer has the new numbers for those of the present log. The rows of the entities come before the signals.
type failedDealer struct{ numbers map[uint64]uint64 }

func (d *Dealer) dealFailed(key, value []byte) error {
	name, rest, err := rows.CutText(key[rows.TableHeader:])
	hub := history.TaskHub(name)
	switch {
	case err != nil:
		return err
	case len(rest) == 1 && rest[0] == failedLogRow:
		d.failed.numbers = map[uint64]uint64{}
		return nil
	case len(rest) > 2 && rest[0] == failedEntityRow && d.failed.numbers != nil:
		return d.dealFailedEntity(hub, history.InstanceID(rest[1:len(rest)-1]), value)
	case len(rest) == 9 && rest[0] == failedSignalRow:
		f, err := decodeFailedSignal(value)
		if err != nil {
			return err
		}
		to, err := d.heirOf(slotInLog(hub, f.Entity))
		if err != nil {
			return err
		}
		log := failedLog{prefix: failedPrefix(to, hub)}
		key := log.ownKey(f.Entity, d.failed.numbers[binary.BigEndian.Uint64(rest[1:])])
		return d.pile.Insert(to, rows.PieceKey(key, 0), rows.PieceValue(1, value))
	}
	_, err = d.move(key, value)
	return err
}

func (d *Dealer) dealFailedEntity(hub history.TaskHub, id history.InstanceID, value []byte) error {
	of, err := decodeFailedEntity(value)
	if err != nil {
		return err
	}
	to, err := d.heirOf(slotInLog(hub, id))
	if err != nil {
		return err
	}
	if of.next == 0 {
		of.first, of.next = maxFailedOfEntity+1, maxFailedOfEntity+1
	}
	of.first -= uint64(len(of.kept))
	for i, k := range of.kept {
		d.failed.numbers[k.number] = of.first + uint64(i)
	}
	of.oldestOwn, of.ownBytes = of.oldest(), of.ownBytes+of.bytes()
	of.kept = nil
	log := failedLog{prefix: failedPrefix(to, hub), ownBytes: of.ownBytes}
	if err := d.pile.Insert(to, log.key(failedLogRow), log.encode()); err != nil {
		return err
	}
	return d.pile.Insert(to, log.entityKey(id), of.encode())
}

// slotOfFailed returns the slot of an own row.
func slotOfFailed(key []byte) (history.Slot, error) {
	hub, rest, err := rows.CutText(key[rows.TableHeader:])
	if err != nil || len(rest) == 0 || rest[0] != failedOwnRow {
		return 0, fmt.Errorf("key %q is not that of a failed signal", key)
	}
	id, _, _ := strings.Cut(string(rest[1:]), "\x00")
	return slotInLog(history.TaskHub(hub), history.InstanceID(id)), nil
}

func joinFailedLogs(a, b []byte) ([]byte, error) {
	var sum, more failedLog
	if err := errors.Join(sum.decode(a), more.decode(b)); err != nil {
		return nil, err
	}
	sum.ownBytes += more.ownBytes
	return sum.encode(), nil
}
