package leader

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// changingState is a state to which an entry is applied after the first read.
type changingState struct {
	pebble.Reader
	apply func()
}

func (s *changingState) Get(key []byte) ([]byte, io.Closer, error) {
	value, closer, err := s.Reader.Get(key)
	if s.apply != nil {
		s.apply()
		s.apply = nil
	}
	return value, closer, err
}

// A description of an instance is consistent, even if an entry is applied while it is read.
func TestInstanceIsReadConsistently(t *testing.T) {
	db := openState(t)
	defer func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	}()
	addr := partition.NewAddress(7, history.DefaultTaskHub, "a")
	set := func(key, value []byte) {
		if err := db.Set(key, value, pebble.NoSync); err != nil {
			t.Fatal(err)
		}
	}
	set(addr.RecordKey(), (&partition.Record{Execution: "e", Status: history.Running, OpenWork: partition.OpenWork{Activities: 1}}).Encode())
	set(addr.ActivityKey(0), (&partition.Activity{Execution: "e", Name: "x", Attempt: 1}).Encode())
	state := &changingState{db, func() {
		b := db.NewBatch()
		if err := errors.Join(
			b.Set(addr.RecordKey(), (&partition.Record{Execution: "e", Status: history.Running, Messages: partition.Messages{Awaits: []string{"go"}}}).Encode(), nil),
			b.Delete(addr.ActivityKey(0), nil), b.Commit(pebble.NoSync)); err != nil {
			t.Fatal(err)
		}
	}}
	c := newLoop(Config{Partition: 7, Log: stateLog{newFakeLog(db, 1), state}, Logger: slog.New(slog.DiscardHandler)})
	in, err := c.readers.status(api.StatusRequest{Instance: ref("a")})
	if err != nil || state.apply != nil || !slices.Equal(in.Waiting, []string{`event "go"`}) {
		t.Errorf("waits for %q, %v", in.Waiting, err)
	}
}

// batchStore writes rows straight to a batch. It keeps no tallies.
type batchStore struct {
	partition.Store
	batch *pebble.Batch
}

func (s batchStore) Set(key, value []byte)        { _ = s.batch.Set(key, value, nil) } // fails only with an index
func (s batchStore) AddSize([]byte, int64)        {}
func (s batchStore) WriteAhead(key, value []byte) { s.Set(key, value) }
func (s batchStore) Delete(key []byte)            { _ = s.batch.Delete(key, nil) } // likewise

func (s *changingState) NewIter(o *pebble.IterOptions) (*pebble.Iterator, error) {
	it, err := s.Reader.NewIter(o)
	if s.apply != nil && o == nil { // a snapshot begins
		s.apply()
		s.apply = nil
	}
	return it, err
}

// A long state has several rows, and the next one has others.
func TestLongStateIsReadConsistently(t *testing.T) {
	db := openState(t)
	defer db.Close()
	addr := partition.NewAddress(7, history.DefaultTaskHub, "@cart@a")
	rec, version := partition.NewEntityRecord(addr, "e", nil, time.Time{}), byte(0)
	stateOf := func(version byte) []byte { return bytes.Repeat([]byte{version}, 300<<10) }
	change := func() {
		version++
		s := batchStore{batch: db.NewBatch()}
		_, err := partition.ApplyEntityTurn(s, addr, rec, partition.EntityTurn{Batch: history.Batch{State: stateOf(version)}})
		if err := errors.Join(err, s.batch.Commit(pebble.NoSync)); err != nil {
			t.Fatal(err)
		}
	}
	change()
	state := &changingState{db, change}
	l := New(Config{Partition: 7, Log: stateLog{newFakeLog(db, 1), state}})
	l.loop.readers.begin(t.Context())
	e, err := l.Entity(t.Context(), api.EntityStatusRequest{Entity: ref("@cart@a"), State: true})
	if err != nil || version != 2 || !bytes.Equal(e.State, stateOf(1)) {
		t.Errorf("read %d bytes, %v", len(e.State), err)
	}
	state.apply = change
	page, err := l.Entities(t.Context(), api.EntitiesRequest{Hub: addr.Hub, State: true})
	if err != nil || version != 3 || len(page.Entities) != 1 || !bytes.Equal(page.Entities[0].State, stateOf(2)) {
		t.Errorf("listed %d entities, %v", len(page.Entities), err)
	}
}

// stateLog is a log with another state.
type stateLog struct {
	*fakeLog
	state pebble.Reader
}

func (l stateLog) State() pebble.Reader { return l.state }
