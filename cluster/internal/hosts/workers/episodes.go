package workers

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/reprise-run/reprise/cluster/internal/hosts/suspects"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// Episode implements [leader.Executor]. An execution stays with the kind of program that has begun it, because
// the other kind cannot replay its history.
func (e *Executor) Episode(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error) {
	if req.Worker == nil {
		begins := false
		for _, event := range req.Arrived {
			if started, ok := event.Body.(*history.ExecutionStarted); ok {
				begins = true
				e.warnOfUnknownTags(req.Key, started.Tags)
			}
		}
		if episode, err := e.code.Episode(ctx, req); !begins || !e.fallsToWorkers(orchestratorWork(&req), err) {
			return episode, err
		}
	}
	return e.cfg.Warden.Episode(ctx, suspects.Host{SDK: true}, &req, func() (history.Episode, error) { return e.episodeOnWorker(ctx, req) })
}

func (e *Executor) episodeOnWorker(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error) {
	x, err := e.load(ctx, &req)
	if err != nil {
		return history.Episode{}, err
	}
	return await(ctx, func(done func(history.Episode, error)) { e.step(ctx, x, &req, done) })
}

// maxStartBytes bounds what [Executor.StartEpisode] copies, because the leader's loop waits for it.
const maxStartBytes = 256 << 10

// StartEpisode is for [leader.Config]. It returns false unless the execution runs on workers, is in memory and
// is small.
func (e *Executor) StartEpisode(ctx context.Context, req contract.EpisodeRequest, done func(history.Episode, error)) bool {
	if req.Worker == nil || e.cfg.Warden.Knows(suspects.Host{SDK: true}, suspects.OfEpisode(&req)) {
		return false
	}
	x := e.takeKept(&req)
	if x == nil {
		return false
	}
	bytes := len(x.past)
	for _, event := range req.Arrived {
		bytes += len(history.PayloadOf(event.Body))
	}
	if bytes > maxStartBytes {
		e.kept.put(x)
		return false
	}
	e.step(ctx, x, &req, done)
	return true
}

func orchestratorWork(req *contract.EpisodeRequest) history.Work {
	return history.Work{Hub: req.Key.Hub, Kind: history.OrchestratorWork, Name: req.Name, Version: req.Version}
}

// takeKept returns an execution if it is in memory with exactly its recorded episodes; otherwise nil.
func (e *Executor) takeKept(req *contract.EpisodeRequest) *execution {
	if x := e.kept.take(req.Key); x != nil && x.episodes == req.Episodes {
		return x
	}
	return nil
}

// load returns an execution with its recorded episodes.
func (e *Executor) load(ctx context.Context, req *contract.EpisodeRequest) (*execution, error) {
	if x := e.takeKept(req); x != nil {
		return x, nil
	}
	events, err := req.History(ctx)
	if err != nil {
		return nil, err
	}
	x := newExecution(req.Key, req.Episodes)
	x.readsTags, x.calls.RefusesTags = readsTags(req), refusesTags(req)
	if req.Kept != nil {
		kept, err := req.Kept(ctx)
		if err != nil {
			return nil, err
		}
		x.noteKept(kept)
	}
	return x, x.addAll(events)
}

// step adds the new events to an execution, and calls done with what follows from them. It does not block.
func (e *Executor) step(ctx context.Context, x *execution, req *contract.EpisodeRequest, done func(history.Episode, error)) {
	it, err := x.nextItem(req)
	if err != nil {
		done(history.Episode{}, err)
		return
	}
	if episode, ends := x.endWithoutWorker(req); ends {
		done(e.finish(x, req, episode))
		return
	}
	it.run = suspects.OfEpisode(req)
	it.mayPark = req.Worker != nil && !req.LetFail
	it.checksEnd = req.LostEnd != nil && x.activities <= 0 && len(x.children) == 0
	it.cleansUp = x.cleanup.failure != nil
	e.startSearch(ctx, it, req.Parked, func(r reply, err error) {
		switch {
		case err != nil:
			done(history.Episode{}, err)
		case r.answer == nil && fewerEvents(req.Arrived) > 0:
			done(history.Episode{}, tooManyEventsError(fewerEvents(req.Arrived)))
		case r.answer == nil:
			done(e.finish(x, req, x.fail(historyTooLarge(it, req.Arrived[min(1, len(req.Arrived)-1)], r.Limit))))
		case r.lostEnd && req.LetFail:
			done(e.finish(x, req, x.fail(r.mismatch())))
		default:
			if r.lostEnd {
				*req.LostEnd = true
			}
			if episode, err := x.accept(req, r.episode); err != nil {
				done(history.Episode{}, err)
			} else {
				done(e.finish(x, req, episode))
			}
		}
	})
}

// finish completes an episode, and keeps its execution for the next one.
func (e *Executor) finish(x *execution, req *contract.EpisodeRequest, episode history.Episode) (history.Episode, error) {
	byCode := episode.Worker != nil
	episode.Unrecorded = refuseUpdates(req.Arrived)
	if episode.Worker == nil || episode.Worker.Span == "" {
		episode.Worker = cmp.Or(req.Worker, &history.WorkerState{ReadsTags: x.readsTags, RefusesTags: x.calls.RefusesTags})
	} else {
		episode.Worker.ReadsTags, episode.Worker.RefusesTags = x.readsTags, x.calls.RefusesTags
	}
	if err := e.setOptions(x, episode.Decided); err != nil {
		return history.Episode{}, err
	}
	if err := x.armDeadline(&episode); err != nil {
		return history.Episode{}, err
	}
	if x.steps != nil {
		if err := x.settle(req, &episode, byCode); err != nil {
			return history.Episode{}, err
		}
	}
	x.passUnknownOn(episode)
	if end := episode.Completion(); x.steps != nil || !byCode {
		x.events.report(&episode, byCode && (end == nil || end.Failure == nil || !end.Failure.IsSDKMismatch()))
	}
	if episode.Completion() != nil || episode.Empty(req.Arrived) {
		return episode, nil
	}
	for _, decision := range episode.Decided {
		decision.Time = req.Arrived[0].Time
		if err := x.addAll([]history.Event{decision}); err != nil {
			return history.Episode{}, err
		}
	}
	if x.steps != nil {
		if err := x.cancelUnwanted(&episode); err != nil {
			return history.Episode{}, err
		}
		episode.ToCheck, episode.InForce = x.steps.ToCheck(nil)
	}
	x.episodes++
	e.kept.put(x)
	return episode, nil
}

// usualRequestBytes is room for a request with a small payload.
const usualRequestBytes = 384

// nextItem adds the new events, and returns the work item for them.
func (x *execution) nextItem(req *contract.EpisodeRequest) (*item, error) {
	head := encoder{make([]byte, 0, usualRequestBytes)}
	head.orchestratorRequest(req.Key, req.Worker)
	x.cleanup.followsEdition = req.Origin.FollowsEdition
	x.offerEdition(&head)
	x.listRepairs(&head)
	request, past := head.data, x.past
	if err := x.addAll(req.Arrived); err != nil {
		return nil, err
	}
	for added, tag := x.past[len(past):], protowire.SizeTag(pastEventsField); len(added) > 0; {
		event, size := protowire.ConsumeBytes(added[tag:])
		request, added = protowire.AppendBytes(protowire.AppendTag(request, newEventsField, protowire.BytesType), event), added[tag+size:]
	}
	return &item{Work: orchestratorWork(req), Request: request, Past: past, Position: x.position, Epoch: req.Key.Epoch, Number: req.Fence.N}, nil
}

// endWithoutWorker returns the last episode of an execution that no worker should get.
func (x *execution) endWithoutWorker(req *contract.EpisodeRequest) (_ history.Episode, ends bool) {
	switch {
	case x.cleanup.failure == nil && x.canceled != nil:
		return x.cancel(x.canceled.Reason, canceledFailure(x.canceled.Reason)), true
	case x.cleanup.failure == nil && x.deadline.hasPassed(req.Arrived[0].Time):
		return x.cancel(deadlineReason, deadlineFailure()), true
	case x.unreadable != nil:
		return x.fail(x.unreadable), true
	case req.TooLarge != "":
		return x.fail(&history.Failure{Type: history.FailureTooLarge, NonRetriable: true, Message: req.TooLarge}), true
	}
	return history.Episode{}, false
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
