package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/preview"
	"github.com/reprise-run/reprise/cluster/internal/manage/scheduled"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// AnewRequest restarts or forks an instance.
type AnewRequest struct {
	Instance api.InstanceRef
	Run      api.Run
	// Undone is as in [history.Change]. Event and Guard are as in [api.ForkParams].
	Undone history.Undone
	Event  int64
	Guard  *history.Guard
	// As is the ID of the new instance. If it is that of the old one, a restart replaces that.
	As        history.InstanceID
	Execution history.ExecutionID
	Identity  api.RequestIdentity
}

// Restart starts an instance again; see [leader.Leader.Origin]. An instance that has not ended can be
// restarted only under another ID. The error is [api.ErrNotRestarted] if its plan objects.
//
// The request takes effect once: the partition of the new instance remembers the start. If a copy of
// the request comes after that, it reads what the first copy started, but starts nothing.
func (rp *Repairs) Restart(ctx context.Context, req AnewRequest) (a api.StartAnswer, err error) {
	inPlace := req.As == req.Instance.ID
	origin := api.OriginRequest{Instance: req.Instance, Run: req.Run}
	if inPlace {
		origin.Run = "" // an earlier copy may have replaced that run; the start checks it
	}
	start, err := route.Origin.Invoke(ctx, rp.router, origin)
	if err != nil {
		return a, err
	}
	start.Instance.ID, start.Execution, start.Identity = req.As, req.Execution, req.Identity
	start.Replaces, start.Reuse = cmp.Or(req.Run, start.Replaces), api.DefaultReuse()
	if !inPlace {
		start.Replaces, start.Reuse = "", api.ReusePolicy{}
	}
	again, refusal, err := rp.guardRestart(ctx, req)
	if err != nil {
		return a, err
	}
	err = again.Do(ctx, req.Identity, func() (err error) {
		if start.Scheduled = again.Scheduled; again.Refusal != "" {
			refusal = &scheduleError{again.Refusal, api.ErrNotEnded}
		}
		if refusal != nil {
			start.Replaces = api.Run(req.Execution) // so only the repetition of a start succeeds
		}
		a, err = rp.runs.StartInstance(ctx, start)
		switch {
		case refusal != nil && (errors.Is(err, api.ErrReplaced) || errors.Is(err, api.ErrNotFound)):
			return refusal
		case inPlace && errors.Is(err, api.ErrExists):
			return errStillOpen
		}
		return err
	})
	return a, err
}

var errStillOpen = fmt.Errorf("%w; restart it under a new ID, or terminate it first", api.ErrNotEnded)

// guardRestart returns what the schedule says to a restart, or else why its plan refuses it. With the permission to
// repeat steps it reads no history, so that a restart helps even if that is damaged.
func (rp *Repairs) guardRestart(ctx context.Context, req AnewRequest) (_ scheduled.Reopening, refusal, err error) {
	in, err := rp.runs.Status(ctx, api.StatusRequest{Instance: req.Instance})
	switch text := preview.BatchRefusal(history.Change{Action: history.Restart}, in); {
	case err != nil:
		return scheduled.Reopening{}, nil, err
	case text != "":
		return scheduled.Reopening{}, fmt.Errorf("%w: %s", api.ErrNotRestarted, text), nil
	case req.Undone.AllowsRepeats():
		again, err := rp.flow.ScheduledRuns().Check(ctx, in, req.As, false)
		return again, nil, err
	case req.As == in.Ref.ID && !in.Status.Ended():
		return scheduled.Reopening{}, errStillOpen, nil
	}
	plan, err := rp.planAnew(ctx, req.Instance, history.Change{Action: history.Restart}, req.As)
	return plan.Reopening, refusalOf(plan, api.ErrNotRestarted), err
}

// planAnew finds out what a restart or a fork would repeat, and what speaks against it.
func (rp *Repairs) planAnew(ctx context.Context, ref api.InstanceRef, c history.Change, as history.InstanceID) (preview.RewindPlan, error) {
	root, err := rp.forecast(ctx, api.ForecastRequest{Instance: ref, Action: c.Action, NewID: as != ref.ID, Undone: c.Undone, Guard: c.Guard})
	if err != nil {
		return preview.RewindPlan{}, err
	}
	if g := c.Guard.With(); g.Pick == history.PickEvent {
		if event, _ := strconv.ParseInt(g.From, 10, 64); event > root.Instance.HistoryEvents { // the change is valid
			return preview.RewindPlan{}, fmt.Errorf("%w: there is no event %d; the history has %d", api.ErrInvalid, event, root.Instance.HistoryEvents)
		}
	}
	return preview.Anew(ctx, root, c, as, rp.rewindSource(nil, ""))
}

// refusalOf returns the refusal of a plan as an error of a kind. It is nil for an overlap, which the schedule decides last.
func refusalOf(plan preview.RewindPlan, kind error) error {
	if plan.Refusal == "" || plan.Reopening.Refusal != "" {
		return nil
	}
	return preview.Refused(fmt.Errorf("%w: %s", kind, plan.Found.Refusal), plan.Plan)
}

// Fork starts a fork. It returns the position of the last event that the fork has, when all of it is
// committed. Errors: those of [leader.Leader.History] and [leader.Leader.Fork].
func (rp *Repairs) Fork(ctx context.Context, req AnewRequest) (event int64, err error) {
	c, err := api.ForkParams{Event: req.Event, Guard: req.Guard, Undone: req.Undone}.Change()
	if err != nil {
		return 0, err
	}
	if err := c.Validate(); err != nil {
		return 0, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	fork := api.ForkRequest{
		Instance: api.InstanceRef{Hub: req.Instance.Hub, ID: req.As}, Execution: req.Execution, Of: req.Instance.ID, Identity: req.Identity,
	}
	var read historyMemory
	defer read.release()
	plan, err := rp.planFork(ctx, req, c, &read, &fork)
	if err = cmp.Or(err, refusalOf(plan, api.ErrNotForkable)); err == nil {
		again := &plan.Reopening
		fork.Refusal, fork.Scheduled = rp.admission.Check(ctx, req.Instance.Hub), again.Scheduled
		err = again.Do(ctx, req.Identity, func() error {
			if again.Refusal != "" {
				return fmt.Errorf("%w: %s", api.ErrNotForkable, again.Refusal)
			}
			_, err := route.Fork.Invoke(ctx, rp.router, fork)
			return err
		})
		if again.Refusal == "" {
			return plan.Events, err
		}
	}
	// An earlier copy of the request may have started the fork, and the other instance has changed since.
	// Without a past, the leader only gives the answer that it remembers.
	fork.Past, fork.Payloads = nil, nil
	if _, unknown := route.Fork.Invoke(ctx, rp.router, fork); unknown != nil {
		return 0, err
	}
	return cmp.Or(req.Event, plan.Events), nil
}

// planFork returns the plan of a fork. Unless that is refused, it gives the fork its history.
func (rp *Repairs) planFork(ctx context.Context, req AnewRequest, c history.Change, read *historyMemory, fork *api.ForkRequest) (plan preview.RewindPlan, err error) {
	in, err := rp.runs.Status(ctx, api.StatusRequest{Instance: req.Instance, Run: req.Run})
	if err != nil {
		return plan, err
	}
	if text := preview.BatchRefusal(c, in); text != "" {
		return plan, fmt.Errorf("%w: %s", api.ErrNotForkable, text)
	}
	if in.OnWorker {
		return plan, fmt.Errorf("%w: %s", api.ErrNotForkable, preview.OnWorker)
	}
	if plan, err = rp.planAnew(ctx, req.Instance, c, req.As); err != nil || plan.Refusal != "" {
		return plan, err
	}
	fork.Releases = append(slices.Clip(in.OtherReleases), in.Release)
	from := api.HistoryRequest{Instance: req.Instance, Run: req.Run, Execution: plan.Found.Execution, Stored: true}
	plan.Events, err = rp.copyHistory(ctx, from, plan.Events, read, fork)
	return plan, err
}

// previewFork says what [Repairs.Fork] would do.
func (rp *Repairs) previewFork(ctx context.Context, ref api.InstanceRef, c history.Change) (history.Preview, error) {
	var read historyMemory
	defer read.release()
	var fork api.ForkRequest
	plan, err := rp.planFork(ctx, AnewRequest{Instance: ref}, c, &read, &fork)
	if err == nil && plan.Refusal == "" {
		_, err = partition.ReadFork(fork.Past, fork.Payloads, ref.ID) // the checks of the fork's leader
	}
	if errors.Is(err, api.ErrNotForkable) {
		return history.Preview{Refusal: preview.Sentences(err.Error())}, nil
	}
	return plan.Preview, err
}

// maxForkBytes is the longest history with which a fork can begin, in stored bytes. It travels in one message.
const maxForkBytes = 32 << 20

// copyHistory gives a fork the episodes that end at an event or before, without the end of the orchestration. It returns
// the position of their last event.
func (rp *Repairs) copyHistory(ctx context.Context, next api.HistoryRequest, until int64, read *historyMemory, fork *api.ForkRequest) (events int64, _ error) {
	for size := 0; ; {
		page, err := rp.runs.History(ctx, next)
		if errors.Is(err, api.ErrNotFound) {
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
			if events+int64(len(episode)) > until || episode[len(episode)-1].Body.Kind() == history.KindExecutionCompleted {
				return events, nil
			}
			stored := page.Stored[i]
			if size += stored.Bytes(); size > maxForkBytes {
				return 0, fmt.Errorf("%w: the history up to event %d has more than %d MiB; choose an earlier event", api.ErrNotForkable, until, maxForkBytes>>20)
			}
			fork.Past, fork.Payloads, events = append(fork.Past, stored.Row), append(fork.Payloads, stored.Payloads...), events+int64(len(episode))
		}
		if events == until || page.NextEpisode == 0 {
			return events, nil
		}
		if err := read.reserve(ctx, rp.memory.Replays); err != nil {
			return 0, err
		}
		next.FromEpisode = page.NextEpisode
	}
}

// hasSaga implements [preview.Source].HasSaga.
func (rp *Repairs) hasSaga(ctx context.Context, ref api.InstanceRef) (bool, error) {
	answer, err := rp.runs.Query(ctx, api.QueryRequest{Instance: ref, Name: history.SagaQuery})
	if err != nil && !errors.Is(err, contract.ErrUnbound) && !errors.Is(err, contract.ErrNoHandler) {
		return false, fmt.Errorf("replay %q to find its sagas: %w", ref.ID, err)
	}
	return string(answer.Result) != "false", nil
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
