package leader

import (
	"context"

	"github.com/reprise-run/reprise/api"
)

// TrimLanes deletes the messages to other partitions that have arrived. It returns when that is committed.
// The leader does it by itself after a moment.
func (l *Leader) TrimLanes(ctx context.Context) error {
	t := &trimming{done: make(chan error, 1)}
	failed, err := askLoop(ctx, l, t, t.done)
	if err != nil {
		return err
	}
	return failed
}

// trimming is an input: somebody wants the delivered messages to be deleted.
type trimming struct{ done chan error } // capacity 1

func (t *trimming) fail() { t.done <- api.ErrNotLeading }

func (t *trimming) handle(l *loop) error {
	for _, lane := range l.lanes.outLanes {
		if err := l.lanes.trim(lane); err != nil {
			return err
		}
	}
	l.whenCommitted(func() { t.done <- nil })
	return nil
}
