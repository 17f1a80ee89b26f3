package leader

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// How many copies of a payload are in memory at the same time.
const (
	// replayCopies: what the code keeps, and the page that is being decoded.
	replayCopies = 2
	// messageCopies: the message or state, its decoded value, and the row that records it.
	messageCopies = 3
	// wholeCopies: the events of a whole history, their encoded form, and the message to a node or a worker.
	wholeCopies = 3
)

// pastReader reads the history of an instance as it was when a job began. It reads the applied rows, and takes
// those that were not applied yet from memory. Any goroutine may use it.
type pastReader struct {
	*readers
	claim       *claim
	addr        partition.Address
	execution   history.ExecutionID
	stored      int64 // rows before the tail
	tail        []tailRow
	wholeBytes  int64 // of the history with all payloads
	replayBytes int64 // of what a replay needs
	besides     int64 // what the job needs without its history
}

// offerHistory lets the executor read the history of an instance during a job.
func (ep *episodes) offerHistory(in *loadedInstance, j *job) {
	r := &pastReader{
		readers: ep.readers, claim: &j.claim, addr: in.addr, execution: in.record.StoredAs(), stored: in.record.Episodes,
		tail: in.tail, wholeBytes: in.record.WholeBytes(), replayBytes: in.record.ReplayBytes(), besides: bytesForJob(j.messages, 0),
	}
	if len(r.tail) > 0 {
		r.stored = r.tail[0].episode
	}
	j.request.History, j.request.Pages = r.whole, r.pages
}

// whole is [contract.EpisodeRequest].History.
func (r *pastReader) whole(ctx context.Context) (all []history.Event, err error) {
	if most := r.cfg.Memory.Replays.Size(); r.wholeBytes > most {
		return nil, fmt.Errorf("%w: its history of %d MiB must be sent to the program that has its code, and the node has %d MiB for that",
			contract.ErrNoMemory, r.wholeBytes>>20, most>>20)
	}
	err = r.read(ctx, wholeCopies*r.wholeBytes, nil, func(page []history.Event) error {
		all = append(all, page...)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// pages is [contract.EpisodeRequest].Pages.
func (r *pastReader) pages(ctx context.Context, fn func([]history.Event) error) error {
	return r.read(ctx, replayCopies*r.replayBytes, needsOnlySize, fn)
}

// needsOnlySize reports whether a replay can do without the payload of an event. The engine reports a damaged note.
func needsOnlySize(e history.Event) bool {
	note, err := e.Note()
	return e.IsSent() && err == nil && !note.Recalled
}

// read takes the memory for the copies of the history, and calls fn with its pages. It does not hold the state
// meanwhile, because fn may run code that never yields.
func (r *pastReader) read(ctx context.Context, bytes int64, omit func(history.Event) bool, fn func([]history.Event) error) error {
	r.claim.addReaders(1)
	defer r.claim.addReaders(-1)
	if !r.claim.grow(needOf(&r.cfg.Memory, r.besides+bytes), r.cfg.Limits.Stuck) {
		return errMemoryBusy
	}
	h := &partition.HistoryReader{Address: r.addr, Execution: r.execution, Omit: omit, Sums: true}
	for _, row := range r.tail {
		h.AddRows(row.payloads)
	}
	for from := int64(0); from < r.stored; {
		page, next, err := r.page(ctx, h, from)
		if err != nil {
			return fmt.Errorf("load history of %s: %w", r.addr, err)
		}
		if err := fn(page); err != nil {
			return err
		}
		r.claim.extend(r.cfg.Limits.Stuck)
		from = next
	}
	for _, row := range r.tail {
		var page []history.Event
		err := r.state.readSnapshot(func(s partition.Reader) (err error) {
			page, _, err = h.Decode(s, row.episode, row.data)
			return err
		})
		if err != nil {
			return fmt.Errorf("load history of %s: %w", r.addr, err)
		}
		if err := fn(page); err != nil {
			return err
		}
	}
	return nil
}

// page returns the events of the applied rows that begin at from, and the number of the row behind them.
func (r *pastReader) page(ctx context.Context, h *partition.HistoryReader, from int64) (events []history.Event, next int64, err error) {
	if err := ctx.Err(); err != nil {
		return nil, 0, err
	}
	next, size := from, 0
	err = r.state.readSnapshot(func(s partition.Reader) error {
		return h.Read(s, from, r.stored, func(episode int64, more []history.Event, bytes int) (bool, error) {
			if episode != next {
				return false, nil
			}
			events, next, size = append(events, more...), next+1, size+bytes
			return size < historyPageBytes, nil
		})
	})
	if err == nil && next == from {
		err = fmt.Errorf("found %d rows, want %d", from, r.stored)
	}
	return events, next, err
}

// takeForRead waits for the memory with which a caller reads so many bytes of history at a time.
func (rd *readers) takeForRead(ctx context.Context, bytes int64) (need, error) {
	n := needOf(&rd.cfg.Memory, replayCopies*bytes)
	if n.pool.TryTake(n.bytes) {
		return n, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(rd.ctx, cancel)()
	err := n.pool.Take(ctx, n.bytes)
	switch {
	case err == nil:
		return n, nil
	case rd.ctx.Err() != nil:
		return need{}, api.ErrNotLeading
	}
	return need{}, err
}
