package leader

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Cancel asks the orchestrator of an instance to end. It returns when the request is committed. It
// works even if too many events wait for the instance. Errors: [api.ErrNotFound], and those of all
// requests.
func (l *Leader) Cancel(ctx context.Context, req api.CancelRequest) error {
	return l.steer(ctx, req.Reason, &request{instance: req.Instance, run: req.Run, identity: req.Identity, command: (*cancelCommand)(&req)})
}

type cancelCommand api.CancelRequest

func (r *cancelCommand) do(l *loop, q *request, in *loadedInstance) error {
	switch {
	case in.record == nil:
		l.answers.conclude(q, api.StartAnswer{}, api.ErrNotFound)
		return nil
	case in.record.Status.Ended():
		l.answers.conclude(q, api.StartAnswer{}, nil)
		return nil
	}
	return l.delivery.postCancel(in, l.answers.newMessage(q, &history.ExecutionCancelRequested{Reason: r.Reason}))
}

// postCancel gives an instance a request to end. An instance that has not begun ends at once,
// because no code of it could clean up. Only the first request counts, so an instance never
// keeps more than one, and this one needs no limit.
func (dl *delivery) postCancel(in *loadedInstance, m *message) error {
	if in.record.Status == history.Pending && in.job == nil {
		return dl.episodes.endByServer(in, canceledByServer(in, m.Event.Body.(*history.ExecutionCancelRequested).Reason), m)
	}
	if hasUnwrittenCancel(in) {
		// The answer to this request depends on the earlier one, so that must be written first.
		if err := dl.instances.store(in); err != nil {
			return err
		}
	}
	if !in.record.CancelRequested.IsZero() {
		dl.discard(m)
		return nil
	}
	return dl.instances.post(in, m)
}

// hasUnwrittenCancel reports whether an instance has a request to end that is neither stored nor
// recorded.
func hasUnwrittenCancel(in *loadedInstance) bool {
	unwritten := func(m *message) bool {
		return m.Number == 0 && m.Event.Body.Kind() == history.KindExecutionCancelRequested
	}
	return slices.ContainsFunc(in.messages, unwritten) || in.job != nil && slices.ContainsFunc(in.job.messages, unwritten)
}

// canceledByServer returns the end of an instance that was canceled before its execution began.
func canceledByServer(in *loadedInstance, reason string) *history.ExecutionCompleted {
	text := fmt.Sprintf("orchestration %q was canceled", in.ref.ID)
	if in.record.Status == history.Pending {
		text += " before it began"
	}
	if reason != "" {
		text += ": " + reason
	}
	return &history.ExecutionCompleted{Status: history.Canceled, Failure: &history.Failure{Type: history.FailureCanceled, Message: text}}
}
