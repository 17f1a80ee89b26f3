package partition

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Failed signals get new numbers, by the time when they failed. If several logs become one, the oldest signals go that
// exceed its bounds, as they would have in one partition.
//
// On a pile, the signals of a task hub come first, the newest one at the front. The rows of the entities follow. So the
// gatherer holds only what stays.
const piledSignalRow = failedEntityRow - 1

// failedDealer has the time of the newest signal of the present log.
type failedDealer struct{ newest time.Time }

func (d *Dealer) dealFailed(key, value []byte) error {
	name, rest, err := rows.CutText(key[rows.TableHeader:])
	hub := history.TaskHub(name)
	switch {
	case err != nil:
		return err
	case len(rest) == 1 && rest[0] == failedLogRow:
		d.failed.newest = time.Time{}
		return nil
	case len(rest) > 2 && rest[0] == failedEntityRow:
		if _, err := decodeFailedEntity(value); err != nil {
			return err
		}
		to, err := d.heirOf(slotInLog(hub, history.InstanceID(rest[1:len(rest)-1])))
		if err != nil {
			return err
		}
		return d.pile.Insert(to, d.keyIn(to, key), value)
	case len(rest) == 9 && rest[0] == failedSignalRow:
		return d.dealFailedSignal(hub, rest[1:], value)
	}
	return fmt.Errorf("key ends with %q", rest)
}

func (d *Dealer) dealFailedSignal(hub history.TaskHub, number, value []byte) error {
	f, err := decodeFailedSignal(value)
	if err != nil {
		return err
	}
	to, err := d.heirOf(slotInLog(hub, f.Entity))
	if err != nil {
		return err
	}
	if f.Time.After(d.failed.newest) { // the signals of one log keep their order, whatever their times are
		d.failed.newest = f.Time
	}
	key := append(failedPrefix(to, hub), piledSignalRow)
	for _, b := range append(binary.BigEndian.AppendUint32(rows.AppendTime(nil, d.failed.newest), d.partition), number...) {
		key = append(key, ^b)
	}
	return d.pile.Insert(to, key, value)
}

// failedGatherer collects the log of one task hub after the other.
type failedGatherer struct {
	*Gatherer
	log      failedLog
	full     bool
	signals  []gatheredSignal // newest first
	entities map[history.InstanceID]*failedEntity
}

type gatheredSignal struct {
	entity history.InstanceID
	time   time.Time
	value  []byte
}

func gatherFailed(g *Gatherer) tableGatherer { return &failedGatherer{Gatherer: g} }

func (g *failedGatherer) row(key, value []byte) error {
	hub, rest, err := rows.CutText(key[rows.TableHeader:])
	if err != nil {
		return err
	}
	if prefix := failedPrefix(g.partition, history.TaskHub(hub)); !bytes.Equal(prefix, g.log.prefix) {
		if err := g.end(); err != nil {
			return err
		}
		*g = failedGatherer{Gatherer: g.Gatherer, log: failedLog{prefix: prefix}, entities: make(map[history.InstanceID]*failedEntity)}
	}
	if rest[0] == piledSignalRow {
		return g.addSignal(value)
	}
	of := g.entities[history.InstanceID(rest[1:len(rest)-1])]
	if of == nil {
		return nil // all its signals are dropped
	}
	old, err := decodeFailedEntity(bytes.Clone(value))
	of.count, of.last = old.count, old.last
	return err
}

func (g *failedGatherer) addSignal(value []byte) error {
	g.full = g.full || g.log.signals == maxFailedInLog || g.log.bytes+int64(len(value)) > maxFailedBytesInLog
	if g.full {
		g.DroppedSignals++
		return nil
	}
	value = bytes.Clone(value)
	f, err := decodeFailedSignal(value)
	if err != nil {
		return err
	}
	g.signals = append(g.signals, gatheredSignal{f.Entity, f.Time, value})
	g.entities[f.Entity] = &failedEntity{}
	g.log.signals++
	g.log.bytes += int64(len(value))
	return nil
}

// end writes the rows of the present task hub.
func (g *failedGatherer) end() error {
	if len(g.signals) == 0 {
		return nil
	}
	type row struct{ key, value []byte }
	var rows []row
	for _, s := range slices.Backward(g.signals) {
		of := g.entities[s.entity]
		of.kept = append(of.kept, keptSignal{g.log.next, int64(len(s.value)), s.time})
		rows = append(rows, row{g.log.signalKey(g.log.next), s.value})
		g.log.next++
	}
	written := setOnly{set: func(key, value []byte) { rows = append(rows, row{key, value}) }}
	g.log.write(written)
	for _, id := range slices.Sorted(maps.Keys(g.entities)) {
		g.log.writeEntity(written, id, g.entities[id])
	}
	slices.SortFunc(rows, func(a, b row) int { return bytes.Compare(a.key, b.key) })
	for _, r := range rows {
		if err := g.emit(r.key, r.value); err != nil {
			return err
		}
	}
	return nil
}

// setOnly is a store for functions that only set rows.
type setOnly struct {
	Store
	set func(key, value []byte)
}

func (s setOnly) Set(key, value []byte) { s.set(key, value) }
