package raftlog

import (
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/internal/valuefiles"
)

// freezePatience is how long Freeze waits while this node installs a snapshot of another group. The
// partition stands still meanwhile, so the backup has to try again.
const freezePatience = 50 * time.Millisecond

// Freeze returns an iterator over the group's state as it is right after the entry of this
// leadership with the given sequence number. The iterator stays valid after the leadership has
// ended, until it is closed; close it before the host. It fails if another entry was applied since, or
// if it would have to wait for more than a moment.
func (l *Leadership) Freeze(sequence uint64) (*valuefiles.Iterator, error) {
	g := l.group
	select {
	case g.host.streams <- struct{}{}:
	case <-time.After(freezePatience):
		return nil, fmt.Errorf("freeze the state of group %d: this node is installing a snapshot of another group", g.id)
	}
	it, err := g.host.groupIterLocked(g.id)
	<-g.host.streams
	if err != nil {
		return nil, fmt.Errorf("freeze the state of group %d: %w", g.id, err)
	}
	rec, err := recordIn(it, g.id)
	if err == nil && (rec.epoch != l.epoch || rec.sequence != sequence) {
		err = fmt.Errorf("entry %d.%d was wanted, and entry %d.%d is applied", l.epoch, sequence, rec.epoch, rec.sequence)
	}
	if err != nil {
		return nil, fmt.Errorf("freeze the state of group %d: %w", g.id, errors.Join(err, it.Close()))
	}
	return it, nil
}

func recordIn(it *valuefiles.Iterator, g GroupID) (record, error) {
	if !it.SeekGE(recordKey(g)) || string(it.Key()) != string(recordKey(g)) {
		return record{}, errors.Join(errors.New("it has no record"), it.Error())
	}
	value, err := it.Value()
	if err != nil {
		return record{}, err
	}
	return decodeRecord(value)
}
