package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/cluster/internal/manage/preview"
	"github.com/reprise-run/reprise/cluster/internal/manage/scheduled"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/partition"
)

// ForkRequest starts an instance that begins with a part of another one's history.
type ForkRequest struct {
	Instance  api.InstanceRef // the other one
	Run       api.Run
	Event     int64              // the position of the last event that the fork may have, from 1
	As        history.InstanceID // the ID of the fork
	Execution history.ExecutionID
	Identity  api.RequestIdentity
	// Undone says what happens to steps that a saga has undone after Event.
	Undone history.Undone
}

// Fork starts a fork. It returns the position of the last event that the fork has, when all of it is
// committed. Errors: those of [leader.Leader.History] and [leader.Leader.Fork].
func (rp *Repairs) Fork(ctx context.Context, req ForkRequest) (event int64, err error) {
	if err := rp.checkRewindOptions(ctx, req.Undone, nil); err != nil {
		return 0, err
	}
	fork := api.ForkRequest{
		Instance: api.InstanceRef{Hub: req.Instance.Hub, ID: req.As}, Execution: req.Execution, Of: req.Instance.ID, Identity: req.Identity,
	}
	var read historyMemory
	defer read.release()
	var again scheduled.Reopening
	if event, err = rp.copyHistory(ctx, req, &read, &fork, nil); err == nil {
		again, err = rp.askScheduleToReopen(ctx, req.Instance, req.As, !req.Undone.AllowsRepeats())
	}
	if err == nil {
		fork.Refusal, fork.Scheduled = rp.admission.Check(ctx, req.Instance.Hub), again.Scheduled
		err = again.Do(ctx, req.Identity, func() error {
			if again.Refusal != "" {
				return fmt.Errorf("%w: %s", api.ErrNotForkable, again.Refusal)
			}
			_, err := route.Fork.Invoke(ctx, rp.router, fork)
			return err
		})
		if again.Refusal == "" {
			return event, err
		}
	}
	// An earlier copy of the request may have started the fork, and the other instance has changed since.
	// Without a past, the leader only gives the answer that it remembers.
	fork.Past, fork.Payloads = nil, nil
	if _, unknown := route.Fork.Invoke(ctx, rp.router, fork); unknown != nil {
		return 0, err
	}
	return req.Event, nil
}

// PreviewFork says what [Repairs.Fork] would do. It changes nothing. req.As may be empty.
// Errors: [api.ErrNotFound], [api.ErrInvalid].
func (rp *Repairs) PreviewFork(ctx context.Context, req ForkRequest) (p history.Preview, err error) {
	if err := rp.checkRewindOptions(ctx, req.Undone, nil); err != nil {
		return p, err
	}
	var read historyMemory
	defer read.release()
	var fork api.ForkRequest
	event, err := rp.copyHistory(ctx, req, &read, &fork, &p)
	if err == nil {
		_, err = partition.ReadFork(fork.Past, fork.Payloads, req.Instance.ID) // the checks of the fork's leader
	}
	if err == nil && req.As != "" {
		err = rp.checkFreeID(ctx, api.InstanceRef{Hub: req.Instance.Hub, ID: req.As})
	}
	var again scheduled.Reopening
	if err == nil {
		again, err = rp.askScheduleToReopen(ctx, req.Instance, req.As, !req.Undone.AllowsRepeats())
	}
	switch {
	case again.Refusal != "":
		p.Refusal, p.Plan.Objections = preview.Sentences(again.Refusal), []history.Objection{again.Objection}
	case errors.Is(err, api.ErrNotForkable), errors.Is(err, api.ErrExists):
		p.Refusal = preview.Sentences(err.Error())
	case err != nil:
		return history.Preview{}, err
	case rp.layouts.Freeze().Stage != freeze.Thawed:
		p.Refusal = preview.Sentences(api.ErrFrozen.Error())
	default:
		p.Consequences = []string{
			fmt.Sprintf("A new orchestration begins with the first %d events of this one, which stays as it is.", event),
			"Its effects are real, and its steps have new idempotency keys.",
			"Both share the steps that had finished by then. If one undoes such a step, the other does not learn of it.",
		}
	}
	if p.Refusal != "" && p.Plan != nil && len(p.Plan.Objections) == 0 {
		p.Plan = nil // it would say that the fork is possible
	}
	return p, nil
}

// checkFreeID returns an error unless a fork can have an ID.
func (rp *Repairs) checkFreeID(ctx context.Context, ref api.InstanceRef) error {
	if err := history.ValidateOrchestrationID(ref.ID); err != nil {
		return err
	}
	_, err := rp.runs.Status(ctx, api.StatusRequest{Instance: ref})
	if err == nil {
		return fmt.Errorf("%w: %q; choose another ID for the fork", api.ErrExists, ref.ID)
	}
	return family.UnlessGone(err)
}

// maxForkBytes is the longest history with which a fork can begin, in stored bytes. It travels in one message.
const maxForkBytes = 32 << 20

// copyHistory gives a fork the episodes with which it begins, and returns the position of their last event.
// These are all that end at req.Event or before, without the end of the orchestration. To redo undone steps, they
// may be fewer. dry gets the plan, unless it is nil.
func (rp *Repairs) copyHistory(ctx context.Context, req ForkRequest, read *historyMemory, fork *api.ForkRequest, dry *history.Preview) (events int64, err error) {
	if req.Event < 1 {
		return 0, fmt.Errorf("%w: there is no event %d; the first one is 1", api.ErrInvalid, req.Event)
	}
	var point partition.ForkPoint
	checks, unchecked := req.Undone.Choice() != history.KeepUndone, false
	in, err := rp.runs.Status(ctx, api.StatusRequest{Instance: req.Instance, Run: req.Run})
	switch {
	case err != nil:
		return 0, err
	case in.OnWorker:
		return 0, fmt.Errorf("%w: it runs on a worker, and SDKs derive IDs in the history from the instance ID; restart it under a new ID instead", api.ErrNotForkable)
	case checks && in.Status.Ended():
		notes, known, err := rp.replaySagaNotes(ctx, req.Instance)
		if err != nil {
			return 0, err
		}
		point.Notes, unchecked = notes, !known && mayHaveUndone(in.Status)
	}
	type end struct {
		events   int64
		payloads int
		hasPlace bool
	}
	var ends []end // of each episode that is copied
	size, seen, hasPlace := 0, int64(0), true
	next := api.HistoryRequest{Instance: req.Instance, Run: req.Run, Stored: true}
	for {
		page, err := rp.runs.History(ctx, next)
		if errors.Is(err, api.ErrNotFound) && next.Execution != "" {
			return 0, fmt.Errorf("%w: the history has changed meanwhile; look at it again", api.ErrNotForkable)
		}
		if err != nil {
			return 0, err
		}
		fork.QueueAge, fork.Writer, fork.Home = page.QueueAge, page.Writer, page.Home
		episodes := byEpisode(page.Events)
		if len(page.Stored) != len(episodes) {
			return 0, fmt.Errorf("read the history for a fork: got %d rows for %d episodes", len(page.Stored), len(episodes))
		}
		for i, episode := range episodes {
			seen += int64(len(episode))
			copied := seen <= req.Event && episode[len(episode)-1].Body.Kind() != history.KindExecutionCompleted
			if err := point.Add(episode, copied); err != nil {
				return 0, err
			}
			if !copied {
				continue
			}
			stored := page.Stored[i]
			if size += stored.Bytes(); size > maxForkBytes {
				return 0, fmt.Errorf("%w: the history up to event %d has more than %d MiB; choose an earlier event", api.ErrNotForkable, req.Event, maxForkBytes>>20)
			}
			fork.Past, fork.Payloads, events = append(fork.Past, stored.Row), append(fork.Payloads, stored.Payloads...), seen
			hasPlace = partition.HoldsPlaceAfter(episode, hasPlace)
			ends = append(ends, end{seen, len(fork.Payloads), hasPlace})
		}
		if seen >= req.Event && (!checks && dry == nil || page.NextEpisode == 0) {
			break
		}
		if page.NextEpisode == 0 {
			return 0, fmt.Errorf("%w: there is no event %d; the history has %d", api.ErrInvalid, req.Event, seen)
		}
		if err := read.reserve(ctx, rp.memory.Replays); err != nil {
			return 0, err
		}
		next.Execution, next.FromEpisode = page.Execution, page.NextEpisode
	}
	if events == 0 {
		return 0, fmt.Errorf("%w: event %d is in the first turn; choose a later event, or restart the orchestration under a new ID", api.ErrNotForkable, req.Event)
	}
	plan := &history.Plan{}
	if dry != nil {
		plan = point.Plan(req.Instance.ID, req.Undone)
		dry.Plan = plan
	}
	episodes, err := point.Episodes(req.Undone)
	if err != nil { // the flag for this objection would also overrule that of a schedule, so name both
		again, unread := rp.flow.ScheduledRuns().Check(ctx, in, req.As, !req.Undone.AllowsRepeats())
		if again.Objection == history.ObjectionRepeats {
			plan.Object(again.Objection)
			err = fmt.Errorf("%w; also, %s", err, again.Refusal)
		}
		return 0, cmp.Or(unread, err)
	}
	if unchecked && point.MayLackNotes() {
		plan.Objections = []history.Objection{history.ObjectionUndone}
		return 0, fmt.Errorf("%w: %s", api.ErrNotForkable, preview.NoNotes)
	}
	last := ends[episodes-1]
	if last.hasPlace {
		refusal, err := rp.queueRefusal(ctx, in, fork.QueueAge)
		if err != nil {
			return 0, err
		}
		if refusal != "" {
			plan.Objections = []history.Objection{history.ObjectionDisplaced}
			return 0, fmt.Errorf("%w: %s", api.ErrNotForkable, refusal)
		}
	}
	fork.Past, fork.Payloads = fork.Past[:episodes], fork.Payloads[:last.payloads]
	return last.events, nil
}

// byEpisode divides the events of whole episodes.
func byEpisode(events []history.Event) [][]history.Event {
	var all [][]history.Event
	for _, e := range events {
		if len(all) == 0 || e.Body.Kind() == history.KindOrchestratorStarted {
			all = append(all, nil)
		}
		last := len(all) - 1
		all[last] = append(all[last], e)
	}
	return all
}

// askScheduleToReopen returns what the schedule of an instance says if that runs again under the ID as.
func (rp *Repairs) askScheduleToReopen(ctx context.Context, ref api.InstanceRef, as history.InstanceID, avoidRepeats bool) (scheduled.Reopening, error) {
	in, err := rp.runs.Status(ctx, api.StatusRequest{Instance: ref})
	if err != nil {
		return scheduled.Reopening{}, err
	}
	return rp.flow.ScheduledRuns().Check(ctx, in, as, avoidRepeats)
}
