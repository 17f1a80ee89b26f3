package leader

import (
	"context"
	"time"

	"github.com/reprise-run/reprise/partition"
)

// SentStartsRequest asks whether children of an instance are still being started. The instance need not exist.
type SentStartsRequest struct {
	Instance InstanceRef
	Until    time.Time // later starts do not count; zero: all do
}

// SentStartsAnswer describes the starts that may not have arrived.
type SentStartsAnswer struct {
	Newest time.Time // when the last one was sent; zero: all have arrived
}

// SentStarts looks for starts of children in the outbox. The answer is linearizable.
func (l *Leader) SentStarts(ctx context.Context, req SentStartsRequest) (a SentStartsAnswer, err error) {
	addr := partition.NewAddress(l.loop.cfg.Partition, req.Instance.Hub, req.Instance.ID)
	err = l.loop.readers.readConfirmed(ctx, func(s partition.Reader) (err error) {
		a.Newest, err = partition.NewestSentStart(s, addr, req.Until)
		return err
	})
	return a, err
}
