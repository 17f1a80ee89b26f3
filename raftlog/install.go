package raftlog

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

// installs holds the snapshots that a replica receives.
type installs struct {
	count atomic.Uint64 // snapshots installed since the start

	mu       sync.Mutex // guards the fields below
	incoming *incoming  // nil: none
	aborted  bool
}

// abort cancels the snapshot that is being received and refuses later ones. If an install
// has begun, abort waits until it is complete.
func (i *installs) abort() {
	i.mu.Lock()
	i.aborted = true
	i.mu.Unlock()
	i.cancelBefore(math.MaxUint64)
}

// cancelBefore cancels the snapshot that is being received, if it ends before an index. Then its files are gone.
func (i *installs) cancelBefore(index uint64) {
	i.mu.Lock()
	in := i.incoming
	i.mu.Unlock()
	if in != nil && in.offer.index < index {
		in.cancel()
		<-in.done
	}
}

// offer is the metadata of a snapshot that a leader wants to send.
type offer struct {
	stream             uint64 // random ID of the stream
	term               uint64 // of the leader
	index, indexTerm   uint64 // of the snapshot
	configurationIndex uint64
	configuration      []byte
}

// verdict is the answer of a replica to an offer, or to the end of a stream.
type verdict struct {
	// want: the replica needs the snapshot. has: it already has all entries up to the
	// snapshot's index. Neither: it refuses, because the leader's term is over.
	want, has bool
	term      uint64 // of the replica
}

func encodeOffer(f frame, o offer) []byte {
	b := f.begin(64 + len(o.configuration))
	for _, v := range []uint64{o.stream, o.term, o.index, o.indexTerm, o.configurationIndex} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return seal(appendBytes(b, o.configuration))
}

func decodeOffer(d decoder) (offer, error) {
	o := offer{d.uint64(), d.uint64(), d.uint64(), d.uint64(), d.uint64(), d.bytes(maxConfigBytes)}
	return o, d.end()
}

func encodeVerdict(v verdict) []byte {
	b := appendBool(appendBool([]byte{wireVersion}, v.want), v.has)
	return seal(binary.BigEndian.AppendUint64(b, v.term))
}

func decodeVerdict(b []byte) (verdict, error) {
	body, err := unseal(b)
	if err != nil {
		return verdict{}, err
	}
	d := decoder{b: body}
	v := verdict{want: d.bool(), has: d.bool(), term: d.uint64()}
	if err := d.end(); err != nil {
		return verdict{}, err
	}
	return v, nil
}

// judge decides whether the replica needs a snapshot. If it has the snapshot's last entry,
// in the same term, it has everything before that entry too. It may also have acknowledged
// entries after it, and an install would delete those. If it has a different entry there,
// the end of its log was never committed and can be replaced. anyway skips the decision.
func (l *groupLog) judge(o offer, anyway bool) verdict {
	l.mu.RLock()
	v := verdict{term: l.term}
	covered := l.snapshot != nil && l.snapshot.Index >= o.index
	held := l.syncedUpTo(l.held()) // a deposed leader may not know yet that it is deposed
	l.mu.RUnlock()
	if o.term < v.term {
		return v
	}
	if anyway {
		v.want = true
		return v
	}
	var at raft.Log
	switch {
	case covered:
		v.has = true
	case held >= o.index:
		v.has = l.GetLog(o.index, &at) == nil && at.Term == o.indexTerm
		v.want = !v.has
	default:
		v.want = true
	}
	return v
}

// install replaces the replica's log by a snapshot that was received completely, and its
// state if the snapshot's is newer. Raft is stopped in the meantime, and frames are refused.
//
// The replica is intact after a crash at any point. First the state is ingested together
// with its record, so that the replica skips entries which the state contains. Then the
// metadata and an empty log are written in one batch. The vote stays, and the term only rises.
func (g *Group) install(o offer, files []string, applied uint64) (verdict, error) {
	g.lifecycle <- struct{}{}
	defer func() { <-g.lifecycle }()
	g.mu.Lock()
	run := g.current
	g.current = nil
	g.mu.Unlock()
	if run == nil {
		return verdict{}, errFrameRefused
	}
	run.stop()
	v, err := g.replace(o, files, applied)
	if err != nil && !errors.Is(err, ErrClosed) {
		g.host.fatal(fmt.Errorf("install snapshot of group %d: %w", g.id, err))
	}
	next, startErr := startRaft(g)
	if startErr != nil {
		g.host.fatal(fmt.Errorf("start group %d after a snapshot: %w", g.id, startErr))
		return verdict{}, errors.Join(err, startErr)
	}
	g.configurationApplied(next.raft.GetConfiguration().Configuration())
	g.mu.Lock()
	g.current = next
	g.mu.Unlock()
	return v, err
}

func (g *Group) replace(o offer, files []string, applied uint64) (verdict, error) {
	h := g.host
	if h.failed() {
		return verdict{}, ErrClosed
	}
	// Decide again: the replica may have got more entries while it received the stream.
	v := g.log.judge(o, h.cfg.Faults.WipeOnInstall)
	if !v.want {
		return v, nil
	}
	configuration, err := decodeConfiguration(o.configuration)
	if err != nil {
		return v, err
	}
	if o.term > g.log.currentTerm() { // from now on, Raft must refuse earlier leaders: see skipSnapshot
		if err := g.log.setTerm(o.term); err != nil {
			return v, err
		}
		if h.failed() {
			return verdict{}, ErrClosed
		}
	}
	if err := g.log.writeIngested(applied); err != nil {
		return v, err
	}
	if applied > g.machine.record().applied {
		release := g.machine.holdState()
		err := h.ingest(g.id, files)
		if release(); err != nil {
			return v, err
		}
		if err := g.machine.reload(); err != nil {
			return v, err
		}
	}
	err = g.log.reset(&raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: fmt.Sprintf("%d-%d", o.indexTerm, o.index),
		Index: o.index, Term: o.indexTerm,
		Configuration: configuration, ConfigurationIndex: o.configurationIndex,
	})
	if err != nil {
		return v, err
	}
	g.installs.count.Add(1)
	h.cfg.Logger.Info("installed snapshot", "group", g.id, "index", o.index, "applied", g.machine.record().applied)
	return verdict{has: true, term: v.term}, nil
}

// ingest replaces the state of a group by files, atomically and durably. No iterator of a
// stream may be made at the same time (pebble#6085).
func (h *Host) ingest(g GroupID, files []string) error {
	h.streams <- struct{}{}
	defer func() { <-h.streams }()
	span := pebble.KeyRange{Start: groupStart(g), End: groupEnd(g)}
	if _, err := h.state.IngestAndExcise(context.Background(), files, nil, nil, span); err != nil {
		return fmt.Errorf("ingest: %w", err)
	}
	// The ingested files may still wait for writes in memory.
	return h.flusher.flush()
}

// writeIngested records on disk that the state may be ahead of the log up to an index. Without
// that, Open takes such a state as a sign that the log has lost its end.
func (l *groupLog) writeIngested(applied uint64) error {
	b := l.store.db.NewBatch()
	defer b.Close()
	row := binary.BigEndian.AppendUint64([]byte{rowVersion}, applied)
	if err := b.Set(rowKey(l.group, rowIngested), row, nil); err != nil {
		return err
	}
	return l.store.commit(b)
}

// reset writes the metadata of an installed snapshot and empties the log, in one batch.
func (l *groupLog) reset(m *raft.SnapshotMeta) error {
	l.store.truncated.forget(l.group)
	b := l.store.db.NewBatch()
	defer b.Close()
	err := errors.Join(
		b.DeleteRange(rowKey(l.group, rowEntry), rowKey(l.group, rowEntry+1), nil),
		b.Set(rowKey(l.group, rowSnapshot), encodeSnapshotRow(m), nil),
	)
	if err != nil {
		return err
	}
	// The snapshot may end before the old log did.
	if k, _ := l.store.marks.get(l.group); k.last > m.Index {
		if err := l.store.marks.update(l.group, func(k *mark) { k.last = m.Index }); err != nil {
			return err
		}
	}
	if err := l.store.commit(b); err != nil {
		return err
	}
	l.store.values.EndClaims(uint32(l.group), 0)
	l.mu.Lock()
	l.first, l.last, l.snapshot = 0, 0, m
	l.cache, l.sizes = logCache{}, logSizes{}
	l.mu.Unlock()
	l.store.marks.raise(l.group, m.Index)
	return nil
}

// decodeConfiguration decodes a configuration. Raft's own decoder panics on bad input.
func decodeConfiguration(b []byte) (c raft.Configuration, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("decode configuration: %v", p)
		}
	}()
	return raft.DecodeConfiguration(b), nil
}
