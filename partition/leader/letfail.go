package leader

import (
	"context"
	"errors"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// LetFail runs the code of a parked instance again, and does not park it for its failure. It returns when the request
// is committed. Errors: [api.ErrNotFound], [api.ErrStale] if it is not parked for a failure, and those of all requests.
func (l *Leader) LetFail(ctx context.Context, req api.LetFailRequest) error {
	if err := validateAny(req.Instance, req.Identity); err != nil {
		return err
	}
	_, err := l.call(ctx, &request{instance: req.Instance, run: req.Run, identity: req.Identity, command: (*letFailCommand)(&req)})
	if errors.Is(err, api.ErrStale) && req.Instance.ID.IsEntity() {
		return contract.Because(api.ErrStale, "it is not parked for a panic")
	}
	if errors.Is(err, api.ErrStale) {
		return contract.Because(api.ErrStale, "it is not parked for a panic or for the nondeterminism error of an SDK; to end it, cancel or terminate it")
	}
	return err
}

type letFailCommand api.LetFailRequest

func (*letFailCommand) do(l *loop, q *request, in *loadedInstance) error {
	switch {
	case in.record == nil:
		l.answers.conclude(q, api.StartAnswer{}, api.ErrNotFound)
		return nil
	case !in.record.MayLetFail():
		l.answers.conclude(q, api.StartAnswer{}, api.ErrStale)
		return nil
	}
	switch j := in.job; { // a trial would park it again
	case j != nil && in.entity != nil:
		in.job = nil
		in.entity.putBack(in.record, j.messages)
	case j != nil && j.queries == nil:
		l.episodes.dropJob(in)
		l.cfg.Executor.Forget(l.instances.key(in))
	}
	if err := partition.LetFail(&l.state, in.addr, in.record, l.now); err != nil {
		return err
	}
	l.instances.requestTurn(in)
	l.answers.conclude(q, api.StartAnswer{}, nil)
	return nil
}
