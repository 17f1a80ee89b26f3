package workers

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/tasktags"
)

// cleanup is what follows a cancellation or a time limit, if the code can clean up.
type cleanup struct {
	failure *history.Failure // with which the execution ends; nil until the code is told
	reason  string
	limit   deadline
	limits  int // how many it has had

	// followsEdition is set in the first turn after code with an edition has continued as new. The code has not stated
	// its edition yet, but earlier executions may have left it something to clean up.
	followsEdition bool

	unwanted []int32 // the actions that the code itself cancels in this turn
}

// A limit whose turn comes later than lateLimit has passed while no code could run: the run was suspended, or had no
// worker. The cleanup then gets a new one, up to maxLimits in all.
const (
	lateLimit = 10 * time.Second
	maxLimits = 3
)

func (c *cleanup) isOverdue(now time.Time) bool {
	return c.limit.fired && (now.Sub(c.limit.at) <= lateLimit || c.limits >= maxLimits)
}

func canceledFailure(reason string, causes ...*history.Failure) *history.Failure {
	return &history.Failure{Type: history.FailureCanceled, Message: "canceled: " + cmp.Or(reason, "no reason was given"), Inner: causes}
}

// cancel ends an execution without its code, and asks its children to end, except undos and shielded ones.
func (x *execution) cancel(reason string, f *history.Failure) history.Episode {
	var bodies []history.Body
	for _, id := range slices.Sorted(maps.Keys(x.children)) {
		if x.steps != nil && x.steps.Open[id].Shielded {
			continue
		}
		bodies = append(bodies, &history.SubOrchestrationInstanceCanceled{TaskID: id, Request: true, Reason: history.BriefReason(reason)})
	}
	return x.decide(append(bodies, &history.ExecutionCompleted{Status: history.Canceled, Failure: f})...)
}

// tellIfCanceled tells the code of a cancellation in the turn with which events begin. It does so ahead of the turn's
// results. Otherwise the code could start a step unaware, and the server would take that for cleanup.
func (x *execution) tellIfCanceled(events []history.Event, now time.Time) error {
	c := &x.cleanup
	if next := slices.IndexFunc(events, beginsTurn); next >= 0 {
		events = events[:next]
	}
	if c.failure != nil || x.steps == nil && !c.followsEdition && history.EditionIn(events) == 0 {
		return nil
	}
	for _, e := range events {
		switch b := e.Body.(type) {
		case *history.ExecutionStarted:
			if (deadline{at: b.Deadline}).hasPassed(now) {
				c.reason, c.failure = deadlineReason, deadlineFailure()
			}
		case *history.ExecutionCancelRequested:
			c.reason, c.failure = b.Reason, canceledFailure(b.Reason)
		case *history.TimerFired:
			if x.deadline.is(b) {
				c.reason, c.failure = deadlineReason, deadlineFailure()
			}
		}
		if c.failure != nil {
			if x.steps != nil {
				x.steps.Canceled = true
			}
			return x.tell(cancelEvent, map[string]any{"reason": c.reason, "timeout": e.Body.Kind() != history.KindExecutionCancelRequested}, now)
		}
	}
	return nil
}

func beginsTurn(e history.Event) bool { return e.Body.Kind() == history.KindOrchestratorStarted }

// newSteps begins to follow the steps, once the code has stated its edition.
func (x *execution) newSteps() {
	x.steps = tasktags.NewSteps()
	x.steps.Canceled = x.cleanup.failure != nil
}

// beginCleanup asks the steps of earlier turns to end, and limits the rest of the execution.
func (x *execution) beginCleanup(episode *history.Episode, now time.Time) error {
	if x.cleanup.limit.fired {
		return x.limitCleanup(episode, now)
	}
	if x.cleanup.failure == nil || x.cleanup.limit.armed {
		return nil
	}
	reason := history.BriefReason(x.cleanup.reason)
	for _, id := range slices.Sorted(maps.Keys(x.steps.Open)) {
		if c := x.steps.Open[id]; !c.Shielded {
			x.askToEnd(episode, c, reason)
		}
	}
	return x.limitCleanup(episode, now)
}

func (x *execution) limitCleanup(episode *history.Episode, now time.Time) error {
	return x.arm(episode, &history.TimerCreated{FireAt: now.Add(reprise.FinishLimit)}, history.Note{Timer: history.CleanupLimitTimer}.Extra())
}

// cancelUnwanted asks the calls to end that the code has named, and removes such timers. Those of this turn must have been added.
func (x *execution) cancelUnwanted(episode *history.Episode) error {
	actions, before := x.cleanup.unwanted, len(episode.Decided)
	if x.cleanup.unwanted = nil; len(actions) == 0 {
		return nil
	}
	slices.Sort(actions)
	for _, id := range slices.Sorted(maps.Keys(x.steps.Open)) {
		if _, named := slices.BinarySearch(actions, x.sdk.ActionID(id)); named {
			x.askToEnd(episode, x.steps.Open[id], "its saga undoes it")
		}
	}
	for _, action := range slices.Compact(actions) {
		if id, open := x.timers[action]; open {
			x.insert(episode, &history.TimerCanceled{TimerID: id}, nil)
		}
	}
	return x.addAll(episode.Decided[before:])
}

// askToEnd cancels a call once. It still gets its outcome.
func (x *execution) askToEnd(episode *history.Episode, c *tasktags.OpenCall, reason string) {
	if c.Asked || x.held[c.TaskID] != nil {
		return
	}
	if c.Asked = true; c.Child != "" {
		x.insert(episode, &history.SubOrchestrationInstanceCanceled{TaskID: c.TaskID, Request: true, Reason: reason}, nil)
	} else if episode.Completion() == nil {
		x.insert(episode, &history.TaskCancelRequested{TaskID: c.TaskID, Reason: reason, Grace: reprise.DefaultGrace}, nil)
	}
}

// cutCleanup ends a canceled execution whose code has not done so.
func (x *execution) cutCleanup(why string) history.Episode {
	f := *x.cleanup.failure
	f.Message += "; the server ended the run, because " + why
	return x.cancel(x.cleanup.reason, &f)
}

// settle adds to an episode what the server decides for code that can clean up. byCode is false if no worker has run it.
func (x *execution) settle(req *contract.EpisodeRequest, episode *history.Episode, byCode bool) error {
	for i := range episode.Decided {
		x.steps.Annotate(&episode.Decided[i])
	}
	if now := req.Arrived[0].Time; byCode {
		if err := cmp.Or(x.beginCleanup(episode, now), x.beginGraces(episode, now)); err != nil {
			return err
		}
	}
	end := episode.Completion()
	if end == nil {
		return nil
	}
	if c := x.cleanup; c.failure != nil && (end.Status == history.ContinuedAsNew || tasktags.IsCanceled(end.Failure)) {
		*end, episode.Carried = history.ExecutionCompleted{Status: history.Canceled, Failure: c.failure}, nil
	}
	if req.Overrun != nil { // the leader has dropped something, so the run must fail
		f := *req.Overrun
		if end.Failure != nil {
			f.Message += "; then: " + end.Failure.Message
		}
		*end, episode.Carried = history.ExecutionCompleted{Status: history.Failed, Failure: f.Bounded()}, nil
	}
	episode.ToCheck, _ = x.steps.ToCheck(end)
	return nil
}
