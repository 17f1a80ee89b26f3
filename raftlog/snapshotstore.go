package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// snapshotStore is the raft.SnapshotStore of a group. A group has at most one snapshot, which
// is a row of metadata in the log store. Its content is the state store, which durably
// contains at least everything up to the snapshot's index.
type snapshotStore struct{ group *Group }

// Create implements raft.SnapshotStore.
func (s snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configurationIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	if s.group.machine.record().applied < index { // see encodeBarrier
		return nil, errors.New("the log ends with a barrier of release 0.2; try again after the next write")
	}
	return &snapshotSink{group: s.group, meta: raft.SnapshotMeta{
		Version: version, ID: fmt.Sprintf("%d-%d", term, index), Index: index, Term: term,
		Configuration: configuration, ConfigurationIndex: configurationIndex,
	}}, nil
}

// List implements raft.SnapshotStore.
func (s snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	s.group.log.mu.RLock()
	defer s.group.log.mu.RUnlock()
	if s.group.log.snapshot == nil {
		return nil, nil
	}
	m := *s.group.log.snapshot
	return []*raft.SnapshotMeta{&m}, nil
}

// Open implements raft.SnapshotStore. The reader is empty, because the transport reads the
// state store.
func (s snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	list, err := s.List()
	if err != nil || len(list) == 0 || list[0].ID != id {
		return nil, nil, fmt.Errorf("snapshot %s of group %d no longer exists", id, s.group.id)
	}
	return list[0], io.NopCloser(bytes.NewReader(nil)), nil
}

// snapshotSink implements raft.SnapshotSink.
type snapshotSink struct {
	group    *Group
	meta     raft.SnapshotMeta
	canceled atomic.Bool
}

// Write implements raft.SnapshotSink. It writes nothing.
func (s *snapshotSink) Write(b []byte) (int, error) { return len(b), nil }

// ID implements raft.SnapshotSink.
func (s *snapshotSink) ID() string { return s.meta.ID }

// Cancel implements raft.SnapshotSink.
func (s *snapshotSink) Cancel() error {
	s.canceled.Store(true)
	return nil
}

// Close implements raft.SnapshotSink. The state is already durable.
func (s *snapshotSink) Close() error {
	if s.canceled.Load() {
		return nil
	}
	return s.group.log.storeSnapshot(&s.meta)
}

// metaSnapshot implements raft.FSMSnapshot.
type metaSnapshot struct{ group *Group }

// Persist implements raft.FSMSnapshot. It flushes the state store, so that everything applied
// before the snapshot is durable.
func (s *metaSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.group.host.flusher.flush(); err != nil {
		return err
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (s *metaSnapshot) Release() {}

// storeSnapshot writes the metadata of a snapshot, durably.
func (l *groupLog) storeSnapshot(m *raft.SnapshotMeta) error {
	if l.failed() {
		return ErrClosed
	}
	b := l.store.db.NewBatch()
	defer b.Close()
	if err := b.Set(rowKey(l.group, rowSnapshot), encodeSnapshotRow(m), nil); err != nil {
		return err
	}
	if err := l.store.commit(b); err != nil {
		return err
	}
	l.mu.Lock()
	l.snapshot = m
	l.mu.Unlock()
	return nil
}
