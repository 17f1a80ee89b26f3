package leader

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// HubCounts counts the orchestrations of task hubs. It reads only counts. The answer is
// linearizable.
func (l *Leader) HubCounts(ctx context.Context, req api.HubCountsRequest) (map[history.TaskHub]api.HubCount, error) {
	if err := l.loop.readers.confirm(ctx); err != nil {
		return nil, err
	}
	counts := make(map[history.TaskHub]api.HubCount)
	err := l.loop.readers.state.readSnapshot(func(s partition.Reader) error {
		err := partition.ReadTallies(s, l.loop.cfg.Partition, req.Hub, func(list partition.List, t partition.Tally) (bool, error) {
			c := counts[list.Hub]
			if list.Listing.Status().Ended() {
				c.Ended += t.Rows
			} else {
				c.Open += t.Rows
			}
			c.Bytes += t.Bytes
			counts[list.Hub] = c
			return true, nil
		})
		if err != nil {
			return err
		}
		add := func(hub history.TaskHub, bytes int64) {
			c := counts[hub]
			c.Bytes += bytes
			counts[hub] = c
		}
		if err := partition.ReadFailedSizes(s, l.loop.cfg.Partition, req.Hub, add); err != nil {
			return err
		}
		return partition.ReadOtherSizes(s, l.loop.cfg.Partition, req.Hub, add)
	})
	return counts, err
}

// OpenInstances counts the orchestrations of each task hub that have not ended. It reads only the applied counts,
// and waits for no other replica. Error: [api.ErrNotLeading].
func (l *Leader) OpenInstances() (map[history.TaskHub]int64, error) {
	open := make(map[history.TaskHub]int64)
	err := l.loop.readers.state.readSnapshot(func(s partition.Reader) error {
		return partition.ReadTallies(s, l.loop.cfg.Partition, "", func(list partition.List, t partition.Tally) (bool, error) {
			if !list.Listing.Status().Ended() {
				open[list.Hub] += t.Rows
			}
			return true, nil
		})
	})
	return open, err
}
