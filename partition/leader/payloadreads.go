package leader

import (
	"context"
	"errors"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/partition"
)

// largeRowBytes is the size above which a row that a caller reads counts in the node's memory.
const largeRowBytes = 64 << 10

// unmeteredBytes is what a read may get before the meter sees it: the longest row that is not split in pieces.
const unmeteredBytes = history.MaxStateBytes

var errNoRoomForAnswer = errors.New("the node has no memory for the answer")

// readPayloads calls read, which may read large rows through the meter. Their sizes are not known before. So only
// few such reads run at a time. One that finds more than there is room for is dropped, and repeated when there is
// room. So it holds nothing while it waits, and small reads pass.
func (rd *readers) readPayloads(ctx context.Context, read func(*rowMeter) error) error {
	budget := &rd.cfg.Memory
	m := &rowMeter{answers: budget.Answers}
	defer func() { budget.Answers.Give(m.held) }()
	for {
		if err := budget.Reads.Take(ctx, unmeteredBytes); err != nil {
			return err
		}
		err := read(m)
		budget.Reads.Give(unmeteredBytes)
		if m.needed <= m.held {
			return err
		}
		budget.Answers.Give(m.held)
		m.held = 0
		wanted := 4 * m.needed // the read has seen only some pieces
		if err := budget.Answers.Take(ctx, wanted); err != nil {
			return err
		}
		m.held, m.needed = wanted, 0
	}
}

// rowMeter takes memory for the large rows of one read.
type rowMeter struct {
	answers      *memory.Pool
	needed, held int64
}

// on returns a reader that fails when there is no room for a row.
func (m *rowMeter) on(s partition.Reader) partition.Reader { return meteredReader{s, m} }

func (m *rowMeter) admit(bytes int) bool {
	if bytes > largeRowBytes {
		m.needed += int64(bytes)
		if m.needed > m.held && m.answers.TryTake(m.needed-m.held) {
			m.held = m.needed
		}
	}
	return m.needed <= m.held
}

type meteredReader struct {
	rows  partition.Reader
	meter *rowMeter
}

// Get implements [partition.Reader].
func (r meteredReader) Get(key []byte) ([]byte, error) {
	value, err := r.rows.Get(key)
	if !r.meter.admit(len(value)) {
		return nil, errNoRoomForAnswer
	}
	return value, err
}

// Reserve implements [partition.Reserver].
func (r meteredReader) Reserve(bytes int) (partition.Reader, error) {
	if !r.meter.admit(bytes) {
		return nil, errNoRoomForAnswer
	}
	return r.rows, nil
}

// Scan implements [partition.Reader].
func (r meteredReader) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	err := r.rows.Scan(from, to, func(key, value []byte) bool { return r.meter.admit(len(value)) && fn(key, value) })
	if err == nil && r.meter.needed > r.meter.held {
		return errNoRoomForAnswer
	}
	return err
}

// statusWithin is [readers.status] within the node's memory.
func (rd *readers) statusWithin(ctx context.Context, req api.StatusRequest) (in api.Instance, err error) {
	if !req.Payloads {
		return rd.status(req)
	}
	err = rd.readPayloads(ctx, func(m *rowMeter) (err error) {
		in, err = rd.readInstance(req.Instance, func(s partition.Reader, addr partition.Address, rec *partition.Record, in *api.Instance) error {
			return addRequested(m.on(s), addr, rec, req, in)
		})
		return err
	})
	return in, err
}

// snapshotWithin is [stateReader.readSnapshot] within the node's memory. It may call fn several times.
func (rd *readers) snapshotWithin(ctx context.Context, fn func(partition.Reader) error) error {
	return rd.readPayloads(ctx, func(m *rowMeter) error {
		return rd.state.readSnapshot(func(s partition.Reader) error { return fn(m.on(s)) })
	})
}
