package leader

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition"
)

// The attempts of a worker outlive its node. If a Go worker has not reached another node by the end of the survey, or
// all nodes have restarted under any worker, the survey goes on for its task hub alone. Until then, the leader begins
// no attempt of that task hub which an earlier leader may have begun. All else goes on.

// LateSurvey is called after [Dispatcher].Survey. It calls report with the attempts that workers have claimed
// since, and with the task hubs whose workers may still claim some. It reports at once, and then until no task hub
// is left or ctx is done. It never adds a task hub to its first report.
type LateSurvey func(ctx context.Context, partition uint32, epoch uint64, report func(found []contract.AttemptID, awaited []history.TaskHub))

// lateSurvey is the state of the survey for the task hubs with missing workers.
type lateSurvey struct {
	awaited []history.TaskHub
	settled []history.TaskHub // not awaited any more; their pending activities must be read again
	reading []history.TaskHub // those for which that is under way; nil during the first reading
}

// survey runs the whole survey, and gives its results to the loop.
func (l *Leader) survey(ctx context.Context) {
	cfg, epoch := l.loop.cfg, l.loop.epoch
	push := func(i input) {
		if ctx.Err() == nil {
			_ = l.loop.inputs.push(i, internalInputs) // or the loop has ended
		}
	}
	first := cfg.Dispatcher.Survey(ctx, cfg.Partition, epoch)
	if cfg.LateSurvey == nil {
		push(surveyResult(first))
		return
	}
	cfg.LateSurvey(ctx, cfg.Partition, epoch, func(found []contract.AttemptID, awaited []history.TaskHub) {
		push(lateResult{append(first, found...), awaited})
		first = nil
	})
}

// lateResult is an input: a report of a [LateSurvey].
type lateResult struct {
	found   surveyResult
	awaited []history.TaskHub
}

func (lateResult) fail() {}

func (r lateResult) handle(l *loop) error {
	late := &l.activities.recovery.late
	for _, hub := range late.awaited {
		if !slices.Contains(r.awaited, hub) {
			late.settled = append(late.settled, hub)
		}
	}
	late.awaited = r.awaited
	l.activities.readers.awaited.Store(&awaitedHubs{r.awaited, l.clock.ContinuedFrom(), l.epoch})
	return r.found.handle(l)
}

// surveys reports whether the survey may still find attempts of a task hub.
func (rc *activityRecovery) surveys(hub history.TaskHub) bool {
	return !rc.surveyed || slices.Contains(rc.late.awaited, hub)
}

// mayBeFound reports whether the survey may still find that a node runs an activity which is only in the state.
func (rc *activityRecovery) mayBeFound(hub history.TaskHub, row *partition.Activity) bool {
	return !rc.surveyed || rc.surveys(hub) && !rc.isFirstDispatch(row)
}

// adoptByResult adopts an attempt whose result has come before the late survey has reported it.
func (rc *activityRecovery) adoptByResult(in *loadedInstance, id contract.AttemptID) error {
	if !slices.Contains(rc.late.awaited, id.Hub) || id.Fence.Epoch >= rc.epoch || in.attempts[id.TaskID] != nil || rc.lostBeforeSurvey[id] {
		return nil
	}
	rc.lostBeforeSurvey[id] = true // a later report must not adopt it again
	return rc.adopt(id)
}

// readSettled begins to read the pending activities of the task hubs that are not awaited any more, if it may.
func (rc *activityRecovery) readSettled() {
	if late := &rc.late; rc.nextPending == nil && len(late.settled) > 0 {
		late.reading, late.settled, rc.surveyedAt = late.settled, nil, rc.uptime
		rc.nextPending, _ = partition.TableRange(rc.cfg.Partition, partition.TableActivities)
	}
}

// skipsHub reports whether the present reading of all pending activities is only for other task hubs.
func (rc *activityRecovery) skipsHub(hub history.TaskHub) bool {
	return rc.nextPending != nil && rc.late.reading != nil && !slices.Contains(rc.late.reading, hub)
}

// awaitedHubs tells readers which activities wait for the late survey.
type awaitedHubs struct {
	hubs          []history.TaskHub
	continuedFrom time.Time
	epoch         uint64
}

var awaitedReason = reason.WorkerGrace.Text()

// delays is [activityRecovery.mayBeFound] for readers. h may be nil.
func (h *awaitedHubs) delays(hub history.TaskHub, row *partition.Activity) bool {
	return h != nil && slices.Contains(h.hubs, hub) && !isFirstDispatch(row, h.continuedFrom, h.epoch)
}
