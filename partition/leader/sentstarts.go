package leader

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/partition"
)

// SentStarts looks for starts of children in the outbox. The answer is linearizable.
func (l *Leader) SentStarts(ctx context.Context, req api.SentStartsRequest) (a api.SentStartsAnswer, err error) {
	addr := partition.NewAddress(l.loop.cfg.Partition, req.Instance.Hub, req.Instance.ID)
	err = l.loop.readers.readConfirmed(ctx, func(s partition.Reader) (err error) {
		a.Newest, err = partition.NewestSentStart(s, addr, req.Until)
		return err
	})
	return a, err
}
