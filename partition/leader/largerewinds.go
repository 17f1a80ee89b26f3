package leader

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/partition"
)

// writeRewind counts the memory of a rewind, and stages it if the run is large. The partition waits meanwhile.
func (ep *episodes) writeRewind(in *loadedInstance, o partition.RewindOptions) (fx partition.Effects, err error) {
	ep.timers.graces.lastRewind = ep.uptime
	s := struct {
		partition.Store
		*rewindMemory
	}{&ep.state, takeForRewind(&ep.cfg.Memory, &ep.state, rewindBytes(in.record))}
	defer s.give()
	if o.BelowRerunLevel || !partition.IsLarge(in.record) {
		return partition.Rewind(s, in.addr, in.record, o, ep.now)
	}
	if !ep.state.open.empty() {
		if err := ep.propose(); err != nil {
			return fx, err
		}
	}
	usual := ep.state.maxAhead
	defer func() { ep.state.maxAhead = usual }()
	ep.state.maxAhead = largeAhead // the log takes only so many entries in a row
	return partition.RewindStaged(s, in.addr, in.record, o, ep.now)
}

// refuseLargeRewind returns [api.ErrNotRewindable] if the node has too little memory for a rewind, which reads the whole
// history.
func refuseLargeRewind(b *memory.Budget, rec *partition.Record) error {
	most := b.Replays.Size() + b.Executions
	if bytes := rec.Bytes + rec.StoredBytes; bytes > most {
		return fmt.Errorf("%w: its history has %d MiB, and the node has memory for %d MiB; give the nodes more memory, or restart it instead",
			api.ErrNotRewindable, bytes>>20, most>>20)
	}
	if events := max(2*most/rewoundEventBytes, minRewoundEvents); rec.Events > events {
		return fmt.Errorf("%w: its history has %d events, and the node has memory for %d; give the nodes more memory, or restart it instead",
			api.ErrNotRewindable, rec.Events, events)
	}
	return nil
}

// A rewind needs about rewoundEventBytes of memory for each event. Any node takes minRewoundEvents.
const (
	rewoundEventBytes = 1000
	minRewoundEvents  = 100_000
)

// rewindBytes returns about how much memory a rewind needs, without the payloads that it makes whole.
func rewindBytes(rec *partition.Record) int64 {
	return rec.Bytes + rec.StoredBytes + rec.Events*rewoundEventBytes
}

// rewindMemory counts what a rewind reads: the stored history, and the payloads that it makes whole.
type rewindMemory struct {
	partition.Reader
	budget   *memory.Budget
	held     int64
	payloads int64
}

// takeForRewind counts the memory at once, because the loop cannot wait.
func takeForRewind(b *memory.Budget, rows partition.Reader, bytes int64) *rewindMemory {
	b.Replays.Add(bytes)
	return &rewindMemory{Reader: rows, budget: b, held: bytes}
}

// Reserve implements [partition.Reserver].
func (m *rewindMemory) Reserve(bytes int) (partition.Reader, error) {
	m.payloads += int64(bytes)
	if most := m.budget.Replays.Size() + m.budget.Executions; m.payloads > most {
		return nil, fmt.Errorf("%w: the inputs and results that it needs again have more than the %d MiB for which the node has memory; give the nodes more memory, or restart it instead",
			api.ErrNotRewindable, most>>20)
	}
	m.budget.Replays.Add(int64(bytes))
	m.held += int64(bytes)
	return m.Reader, nil
}

func (m *rewindMemory) give() { m.budget.Replays.Give(m.held) }

// untilDone is a reader that fails when a context is done. The end of a leadership waits for its reads.
type untilDone struct {
	partition.Reader
	ctx context.Context
}

// Get implements partition.Reader.
func (r untilDone) Get(key []byte) ([]byte, error) {
	if r.ctx.Err() != nil {
		return nil, api.ErrNotLeading
	}
	return r.Reader.Get(key)
}

// Scan implements partition.Reader.
func (r untilDone) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	return partition.Scan(r.Reader, from, to, func(key, value []byte) (bool, error) {
		if r.ctx.Err() != nil {
			return false, api.ErrNotLeading
		}
		return fn(key, value), nil
	})
}
