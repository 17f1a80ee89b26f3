package leader

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Terminate ends an instance. It returns when the end is committed. With Recurse, it returns which run has ended. A
// repeated request returns the same one, even if another start has replaced it since.
func (l *Leader) Terminate(ctx context.Context, req api.TerminateRequest) (api.Run, error) {
	if len(req.Reason) > history.MaxFailureDataBytes {
		return "", fmt.Errorf("%w: reason of %d bytes; at most %d are allowed", api.ErrTooLarge, len(req.Reason), history.MaxFailureDataBytes)
	}
	if err := validateTarget(req.Instance, req.Identity); err != nil {
		return "", err
	}
	a, err := l.call(ctx, &request{instance: req.Instance, run: req.Run, identity: req.Identity, command: (*terminateCommand)(&req)})
	return api.Run(a.Execution), err
}

type terminateCommand api.TerminateRequest

func (r *terminateCommand) do(l *loop, q *request, in *loadedInstance) error {
	var refusal error
	var ended api.StartAnswer
	if r.Recurse && in.record != nil {
		ended.Execution = in.record.StartedAs()
	}
	switch {
	case in.record == nil:
		refusal = api.ErrNotFound
	case r.Strict && in.record.Status.Ended():
		refusal = api.ErrEnded
	case r.Strict && in.record.Sections > 0:
		refusal = api.ErrNotEnded
	case !in.record.Status.Ended():
		if err := l.episodes.terminate(in, l.episodes.newTermination(r.Reason, r.Recurse)); err != nil {
			return err
		}
	}
	l.answers.conclude(q, ended, refusal)
	return nil
}

// newTermination returns the message that asks an instance to end.
func (ep *episodes) newTermination(reason history.Payload, recurse bool) *message {
	return newMessage(ep.now, &history.ExecutionTerminated{Reason: reason, Recurse: recurse})
}

// terminate ends an execution because of a termination message.
func (ep *episodes) terminate(in *loadedInstance, termination *message) error {
	reason := termination.Event.Body.(*history.ExecutionTerminated).Reason
	return ep.endByServer(in, &history.ExecutionCompleted{Status: history.Terminated, Result: reason}, termination)
}

// endByServer ends an execution without its code, in the open entry. cause is the message that
// asked for it; it may be nil. If an episode runs, its result will be ignored.
func (ep *episodes) endByServer(in *loadedInstance, end *history.ExecutionCompleted, cause *message) error {
	ep.dropJob(in)
	if err := ep.instances.loadInbox(in); err != nil {
		return err
	}
	var taken []*message
	if i := startOf(in.messages); i >= 0 {
		taken = append(taken, in.messages[i])
		in.messages = append(in.messages[:i:i], in.messages[i+1:]...)
	}
	begun := taken == nil
	in.record.EditionUnknown = !begun
	// The next rewind needs what these have kept.
	isRewind := func(m *message) bool { return m.Event.Body.Kind() == history.KindExecutionRewound }
	for _, m := range in.messages {
		if isRewind(m) {
			taken = append(taken, m)
		}
	}
	in.messages = slices.DeleteFunc(slices.Clone(in.messages), isRewind)
	if end.Status != history.Failed { // a rewind brings back those of a failed run
		taken = append(taken, in.takeLastEvents()...)
	}
	if err := ep.instances.restorePayloads(in, taken); err != nil {
		return err
	}
	ep.parking.probeAnother(in)
	// A replay must not give these events to the code. It stops at a termination, and begins no code if that comes last.
	if cause != nil && begun {
		taken = slices.Insert(taken, 0, cause)
	} else if cause != nil {
		taken = append(taken, cause)
	}
	ep.cfg.Executor.Forget(ep.instances.key(in))
	in.hasUnstored = false
	episode := endEpisode(end)
	if end.Status == history.Terminated {
		episode.Decided[0].ID = in.record.LastID + 1 // on replay, the engine decides this when it sees the message
	}
	return ep.recordTurn(in, partition.Turn{Began: ep.now, ByServer: true, Episode: episode}, taken)
}

// endEpisode returns an episode in which the server ends an execution. The end has no ID,
// because it is no decision of the code: on replay, the code does not see this episode.
func endEpisode(end *history.ExecutionCompleted) history.Episode {
	return history.Episode{Decided: []history.Event{{ID: history.NoID, Body: end}}}
}
