package workers

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// Episode implements [leader.Executor]. An execution stays with the kind of program that has begun it, because
// the other kind cannot replay its history.
func (e *Executor) Episode(ctx context.Context, req leader.EpisodeRequest) (history.Episode, error) {
	work := history.Work{Hub: req.Key.Hub, Kind: history.OrchestratorWork, Name: req.Name, Version: req.Version}
	if req.Worker == nil {
		begins := slices.ContainsFunc(req.Arrived, func(e history.Event) bool { return e.Body.Kind() == history.KindExecutionStarted })
		if episode, err := e.code.Episode(ctx, req); !begins || !e.fallsToWorkers(work, err) {
			return episode, err
		}
	}
	x, err := e.load(ctx, req)
	if err != nil {
		return history.Episode{}, err
	}
	episode, err := e.step(ctx, work, x, req)
	if err != nil {
		return history.Episode{}, err
	}
	episode.Unrecorded = refuseUpdates(req.Arrived)
	if episode.Worker == nil || episode.Worker.Span == "" {
		episode.Worker = cmp.Or(req.Worker, &history.WorkerState{})
	}
	if episode.Completion() != nil || episode.Empty(req.Arrived) {
		return episode, nil
	}
	for _, decision := range episode.Decided {
		decision.Time = req.Arrived[0].Time
		if _, err := x.add(decision); err != nil {
			return history.Episode{}, err
		}
	}
	x.episodes++
	e.kept.put(x)
	return episode, nil
}

// load returns an execution with its recorded episodes.
func (e *Executor) load(ctx context.Context, req leader.EpisodeRequest) (*execution, error) {
	if x := e.kept.take(req.Key); x != nil && x.episodes == req.Episodes {
		return x, nil
	}
	events, err := req.History(ctx)
	if err != nil {
		return nil, err
	}
	x := newExecution(req.Key, req.Episodes)
	for _, event := range events {
		if _, err := x.add(event); err != nil {
			return nil, err
		}
	}
	return x, nil
}

// step adds the new events to an execution, and returns what follows from them.
func (e *Executor) step(ctx context.Context, work history.Work, x *execution, req leader.EpisodeRequest) (history.Episode, error) {
	it, err := x.nextItem(work, req)
	switch {
	case err != nil:
		return history.Episode{}, err
	case x.canceled != nil:
		return x.cancel(), nil
	case x.unreadable != nil:
		return x.fail(x.unreadable), nil
	case req.TooLarge != "":
		return x.fail(&history.Failure{Type: history.FailureTooLarge, NonRetriable: true, Message: req.TooLarge}), nil
	}
	r, err := e.run(ctx, it, req.Parked)
	switch {
	case err != nil:
		return history.Episode{}, err
	case r.answer == nil:
		const advice = "use continue-as-new or sub-orchestrations to keep it short, and pass references to large data"
		return x.fail(tooLarge("the history", it.bytes(), r.Limit, advice)), nil
	}
	x.keepChildIDs(r.episode.Decided)
	return r.episode, nil
}

// usualRequestBytes is room for a request with a small payload.
const usualRequestBytes = 384

// nextItem adds the new events, and returns the work item for them.
func (x *execution) nextItem(work history.Work, req leader.EpisodeRequest) (*item, error) {
	head := encoder{make([]byte, 0, usualRequestBytes)}
	head.orchestratorRequest(req.Key, req.Worker)
	request, past := head.data, x.past
	for _, e := range req.Arrived {
		event, err := x.add(e)
		if err != nil {
			return nil, err
		}
		if event != nil {
			request = protowire.AppendBytes(protowire.AppendTag(request, newEventsField, protowire.BytesType), event)
		}
	}
	return &item{Work: work, Request: request, Past: past, Position: x.position, Epoch: req.Key.Epoch}, nil
}

// cancel ends an execution that was asked to end, and passes that on to its children. The protocol has no way to
// tell the code.
func (x *execution) cancel() history.Episode {
	var bodies []history.Body
	for _, id := range slices.Sorted(maps.Keys(x.children)) {
		bodies = append(bodies, &history.SubOrchestrationInstanceCanceled{TaskID: id, Request: true, Reason: history.BriefReason(x.canceled.Reason)})
	}
	f := &history.Failure{Type: history.FailureCanceled, Message: "canceled: " + cmp.Or(x.canceled.Reason, "no reason was given")}
	return x.decide(append(bodies, &history.ExecutionCompleted{Status: history.Canceled, Failure: f})...)
}

func (x *execution) fail(f *history.Failure) history.Episode {
	return x.decide(&history.ExecutionCompleted{Status: history.Failed, Failure: f})
}

// decide returns an episode that no worker has run.
func (x *execution) decide(bodies ...history.Body) (episode history.Episode) {
	for i, body := range bodies {
		episode.Decided = append(episode.Decided, history.Event{ID: x.position.LastID + 1 + int32(i), Body: body})
	}
	return episode
}

// refuseUpdates refuses the updates among new events.
func refuseUpdates(arrived []history.Event) (refused []history.UnrecordedUpdate) {
	for i, e := range arrived[1:] {
		if e.Body.Kind() == history.KindUpdateRequested {
			refused = append(refused, history.UnrecordedUpdate{Index: i, Failure: &history.Failure{
				Type: history.FailureNoHandler, Message: "the orchestration runs on a worker, and these have no updates; raise an event",
			}})
		}
	}
	return refused
}
