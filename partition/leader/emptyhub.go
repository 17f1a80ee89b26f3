package leader

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// EmptySome takes one step towards an empty task hub. It returns when that is committed, with the number of
// instances that it has ended or deleted. It passes over those that are in use, so 0 does not prove that none
// is left.
func (l *Leader) EmptySome(ctx context.Context, req api.EmptyRequest) (int64, error) {
	if err := history.ValidateTaskHub(req.Hub); err != nil {
		return 0, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	q := &request{instance: api.InstanceRef{Hub: req.Hub}, done: make(chan outcome, 1)}
	o, err := askLoop(ctx, l, emptying{q}, q.done)
	if err != nil {
		return 0, err
	}
	return o.purged, o.err
}

// emptying is an [api.EmptyRequest] on its way through the loop.
type emptying struct{ *request }

func (q emptying) handle(l *loop) error {
	if l.holdsAttempts() {
		q.done <- outcome{err: api.ErrFrozen}
		return nil
	}
	if l.stillPaused() {
		q.done <- outcome{err: api.ErrPaused}
		return nil
	}
	d := hubDeletion{base: l.instances.base, instances: &l.instances, entities: &l.entities, episodes: &l.episodes, retention: &l.retention, limiters: &l.limiters,
		freedUntil: l.hubDeletion.freedUntil}
	done, err := d.deleteSome(q.instance.Hub)
	if err != nil {
		return err
	}
	l.answerPurge(q.request, int64(done), nil)
	return nil
}
