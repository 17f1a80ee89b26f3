package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// ReadStream returns the committed items behind a cursor. A stream that nothing has written to is empty. The entry
// that changes the stream wakes a call that waits. Between two calls, the leader keeps nothing for a reader.
//
// Errors: [api.ErrNotFound], [api.ErrReplaced], [api.ErrCursor], [api.ErrInvalid], and [api.ErrOverloaded] if too many calls wait.
func (l *Leader) ReadStream(ctx context.Context, req api.StreamRequest) (api.StreamPage, error) {
	if err := validateTarget(req.Instance, api.RequestIdentity{}); err != nil {
		return api.StreamPage{}, err
	}
	if err := history.ValidateStreamName(req.Stream); err != nil {
		return api.StreamPage{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	rd := &l.loop.readers
	// What this leadership has shown is in the applied state here, so it needs no read check.
	if req.Epoch != rd.epoch {
		if err := rd.confirm(ctx); err != nil {
			return api.StreamPage{}, err
		}
	}
	addr := partition.NewAddress(rd.cfg.Partition, req.Instance.Hub, req.Instance.ID)
	if !req.Wait {
		return rd.readPage(addr, req)
	}
	w, err := rd.streams.add(addr.Owner())
	if err != nil {
		return api.StreamPage{}, err
	}
	defer rd.streams.remove(w)
	for {
		changed := w.nextChange()
		page, err := rd.readPage(addr, req)
		if err != nil || len(page.Items) > 0 || page.Ended {
			return page, err
		}
		req.Run, req.After = page.Run, page.Next
		if page.More && ctx.Err() == nil {
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return api.StreamPage{}, ctx.Err()
		case <-rd.ended:
			return api.StreamPage{}, api.ErrNotLeading
		}
	}
}

// readPage reads a page from the applied state, or from the tail of the stream if the reader follows it.
func (rd *readers) readPage(addr partition.Address, req api.StreamRequest) (page api.StreamPage, err error) {
	if req.Wait && !req.FinalOnly && req.Epoch == rd.epoch && req.Run != "" {
		if p, ok := rd.tails.get(addr.Owner(), req.Stream).Read(req.After); ok {
			return api.StreamPage{Items: p.Items, Next: p.Next, More: p.More, Epoch: rd.epoch, Run: req.Run}, nil
		}
	}
	err = rd.readRun(addr, "", func(s partition.Reader, rec *partition.Record) error {
		p, err := partition.ReadStream(s, addr, req.Stream, req.After, req.FinalOnly)
		// The run of a child changes when its parent is rewound. So for a child, a cursor that fits is proof enough.
		if rec.Parent == nil || req.After == "" || errors.Is(err, api.ErrCursor) {
			err = cmp.Or(req.Run.Check(rec.StartedAs()), err)
		}
		if err == nil {
			page = api.StreamPage{Items: p.Items, Next: p.Next, More: p.More, Ended: rec.Status.Ended() && !p.More, Epoch: rd.epoch, Run: api.Run(rec.StartedAs())}
		}
		return err
	})
	return page, err
}

// readRun calls fn with a snapshot of the applied state, and the record of a run in it.
func (rd *readers) readRun(addr partition.Address, run api.Run, fn func(partition.Reader, *partition.Record) error) error {
	return rd.state.readSnapshot(func(s partition.Reader) error {
		rec, err := partition.ReadRecord(s, addr)
		if err != nil {
			return err
		}
		if rec == nil {
			return api.ErrNotFound
		}
		if err := run.Check(rec.StartedAs()); err != nil {
			return err
		}
		return fn(s, rec)
	})
}

// streamsApplied tells the readers of the streams that an applied entry has changed or ended. The view must still
// have its rows.
func (rd *readers) streamsApplied(v *view, e *entry, stats *Stats) error {
	if err := rd.tails.applied(v, e, stats, rd.cfg.HubMeter); err != nil {
		return err
	}
	if len(e.notices) > 0 && (!rd.tails.empty() || rd.streams.len() > 0) {
		for _, n := range e.notices {
			if n.state.Status.Ended() {
				addr := partition.NewAddress(rd.cfg.Partition, n.instance.Hub, n.instance.ID)
				rd.tails.drop(addr.Owner())
				rd.streams.tell([]string{string(addr.RecordKey())})
			}
		}
	}
	rd.streams.tellOwners(e.Keys, partition.StreamOwner)
	return nil
}

// Streams returns the streams of an instance, by name. The answer is linearizable. Errors: [api.ErrNotFound], [api.ErrReplaced],
// [api.ErrInvalid].
func (l *Leader) Streams(ctx context.Context, req api.StreamsRequest) (all []history.StreamInfo, err error) {
	if err := validateTarget(req.Instance, api.RequestIdentity{}); err != nil {
		return nil, err
	}
	rd := &l.loop.readers
	if err := rd.confirm(ctx); err != nil {
		return nil, err
	}
	addr := partition.NewAddress(rd.cfg.Partition, req.Instance.Hub, req.Instance.ID)
	err = rd.readRun(addr, req.Run, func(s partition.Reader, _ *partition.Record) (err error) {
		all, err = partition.ReadStreams(s, addr)
		return err
	})
	return all, err
}
