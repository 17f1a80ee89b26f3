package leader

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// historyPageBytes is the size at which a page of history ends.
const historyPageBytes = 1 << 20

func anyEvent(history.Event) bool { return true }

// History reads a page of an execution's history. The answer is linearizable.
func (l *Leader) History(ctx context.Context, req api.HistoryRequest) (api.HistoryPage, error) {
	if err := l.loop.readers.confirm(ctx); err != nil {
		return api.HistoryPage{}, err
	}
	addr := partition.NewAddress(l.loop.cfg.Partition, req.Instance.Hub, req.Instance.ID)
	var page api.HistoryPage
	err := l.loop.readers.snapshotWithin(ctx, func(s partition.Reader) error {
		page = api.HistoryPage{}
		rec, err := partition.ReadRecord(s, addr)
		if err != nil {
			return err
		}
		if rec == nil || rec.Entity != nil || !req.Earlier && req.Execution != "" && req.Execution != rec.Execution {
			return api.ErrNotFound
		}
		if err := req.Run.Check(rec.StartedAs()); err != nil {
			return err
		}
		if rec = rec.Of(req.Execution); rec == nil {
			return api.ErrNotFound
		}
		if page.Execution, page.Writer, page.Home = rec.Execution, rec.Writer, rec.Home; rec.Place != nil {
			page.QueueAge = rec.QueueAge()
		}
		size, from := 0, max(req.FromEpisode, 0)
		add := func(episode int64, events []history.Event, bytes int) (more bool) {
			page.Events = append(page.Events, events...)
			if size += bytes; size >= historyPageBytes && episode < rec.Episodes-1 {
				page.NextEpisode = episode + 1
			}
			return page.NextEpisode == 0
		}
		if req.Stored {
			return partition.ReadStored(s, addr, rec.StoredAs(), from, rec.Episodes, func(episode int64, events []history.Event, e history.StoredEpisode) bool {
				page.Stored = append(page.Stored, e)
				return add(episode, events, e.Bytes())
			})
		}
		h := partition.HistoryReader{Address: addr, Execution: rec.StoredAs()}
		if req.Outline {
			h.Omit = anyEvent
		}
		return h.Read(s, from, rec.Episodes, func(episode int64, events []history.Event, bytes int) (bool, error) {
			return add(episode, events, bytes), nil
		})
	})
	return page, err
}
