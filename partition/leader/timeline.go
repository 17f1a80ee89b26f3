package leader

import (
	"context"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/timeline"
)

// Timeline reads the whole history, and what is pending. The answer is linearizable. Errors: [api.ErrNotFound].
func (l *Leader) Timeline(ctx context.Context, req api.TimelineRequest) (t timeline.Timeline, err error) {
	err = l.loop.readers.readExecution(ctx, req.Instance, req.Execution, func(x executionReader) error {
		b := timeline.NewBuilder(req.Query, int(x.record.Events))
		if err := x.events(ctx, nil, func(e history.Event) bool { b.Add(e); return true }); err != nil {
			return err
		}
		now := x.cfg.Clock()
		if x.record.Status == history.ContinuedAsNew { // what is pending belongs to a later execution
			b.MarkCarried(x.record.Untaken)
			t = b.Finish(now, nil)
			return nil
		}
		err := partition.ReadActivities(x.state, x.addr, func(task int32, a *partition.Activity) bool {
			b.AddPending(task, x.pending(task, a), now)
			return true
		})
		if err == nil && x.record.Stored > 0 {
			err = partition.ScanInbox(x.state, x.addr, func(m *partition.InboxMessage) bool {
				b.AddUntaken(m.Event)
				return true
			})
		}
		b.MarkUntaken(x.record.Untaken, int(x.record.Buffered))
		var awaited []timeline.Awaited
		for i, name := range x.record.Awaits {
			awaited = append(awaited, timeline.Awaited{Name: name, Since: x.record.AwaitsSince(i)})
		}
		t = b.Finish(now, awaited)
		return err
	})
	return t, err
}

// HistoryLines reads the history up to the end of the page. The answer is linearizable. Errors: [api.ErrNotFound].
func (l *Leader) HistoryLines(ctx context.Context, req api.LinesRequest) (page timeline.Lines, err error) {
	err = l.loop.readers.readExecution(ctx, req.Instance, req.Execution, func(x executionReader) (err error) {
		page, err = x.lines(ctx, req.Query)
		return err
	})
	return page, err
}

// lines first finds out which large payloads the page shows. All together may be a thousand times what is stored.
func (x executionReader) lines(ctx context.Context, q timeline.LineQuery) (timeline.Lines, error) {
	p := timeline.NewPager(q)
	err := x.events(ctx, nil, p.Add)
	if shown := p.Omitted(); err == nil && len(shown) > 0 {
		p = timeline.NewPager(q)
		err = x.events(ctx, shown, p.Add)
	}
	return p.Page(), err
}

// executionReader reads an execution of an orchestration from a snapshot.
type executionReader struct {
	*readers
	state  partition.Reader
	addr   partition.Address
	record *partition.Record
}

func (rd *readers) readExecution(ctx context.Context, ref api.InstanceRef, e history.ExecutionID, read func(executionReader) error) error {
	addr := partition.NewAddress(rd.cfg.Partition, ref.Hub, ref.ID)
	return rd.readConfirmed(ctx, func(s partition.Reader) error {
		rec, err := partition.ReadRecord(s, addr)
		if err != nil {
			return err
		}
		if rec == nil || rec.Entity != nil || rec.Of(e) == nil {
			return api.ErrNotFound
		}
		return read(executionReader{rd, s, addr, rec.Of(e)})
	})
}

// events calls fn with the events of the history until it returns false. It holds one episode at a time.
// It omits large payloads, except in the episodes with the events at the positions whole, which are in order.
func (x executionReader) events(ctx context.Context, whole []int, fn func(history.Event) bool) error {
	taken, err := x.takeForRead(ctx, min(x.record.WholeBytes(), historyPageBytes))
	if err != nil {
		return err
	}
	defer taken.give()
	outline := partition.HistoryReader{Address: x.addr, Execution: x.record.StoredAs(), Omit: anyEvent}
	payloads, position := partition.HistoryReader{Address: x.addr, Execution: x.record.StoredAs()}, 0
	return outline.Read(x.state, 0, x.record.Episodes, func(episode int64, events []history.Event, _ int) (_ bool, err error) {
		if x.ctx.Err() != nil { // the end of the leadership waits for this read
			return false, api.ErrNotLeading
		}
		position += len(events)
		if n, _ := slices.BinarySearch(whole, position+1); n > 0 {
			whole = whole[n:]
			if events, err = payloads.Episode(x.state, episode); err != nil {
				return false, err
			}
		}
		for _, e := range events {
			if !fn(e) {
				return false, nil
			}
		}
		return true, ctx.Err()
	})
}

// pending says where an activity is.
func (x executionReader) pending(task int32, a *partition.Activity) timeline.Pending {
	p := timeline.Pending{Earlier: a.Attempts, Number: a.Attempt, Panic: a.Panic}
	id := contract.AttemptID{Partition: x.addr.Partition, Hub: x.addr.Hub, Instance: x.addr.ID, Execution: a.Execution, TaskID: task}
	if !a.Outside.IsZero() {
		p.Running = true
		p.Earlier, p.Node, p.Began = a.OutsideAttempt()
	} else if run, ok := x.attempts.find(id); ok {
		id.Fence = run.fence
		p.Node, p.Began = x.cfg.Dispatcher.Node(id), run.began
		p.Running = p.Node != "" // otherwise it is offered, and may be refused
	}
	return p
}
