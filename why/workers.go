package why

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// runs reports whether a cause is an attempt or an episode that a node or worker should have now.
func runs(c history.Cause) bool { return c.State == history.ActivityRunning || episodeRuns(c) }

func episodeRuns(c history.Cause) bool { return c.Kind == history.WaitsForTurn && !c.Began.IsZero() }

// noteWorker completes a cause with the worker that has its item, and returns that worker; nil if there is none.
// An instance stays parked until a step has ended. If that step waits in a worker, this wait is the cause.
func noteWorker(c *history.Cause, f Facts) *history.Worker {
	run, parked := *c, c.Kind == history.WaitsForCode && c.State == history.CodeUnbound
	if i := slices.IndexFunc(f.Causes, episodeRuns); parked && i >= 0 {
		run = f.Causes[i]
	}
	if !runs(run) || f.WorkerOf == nil {
		return nil
	}
	w := f.WorkerOf(run)
	if w != nil && w.Go != nil {
		*c = run
		return noteGoWorker(c, w)
	}
	if w == nil || !run.OnWorker || parked && w.Ahead == 0 {
		return nil
	}
	if run.Worker = w.Name; episodeRuns(run) && w.Ahead > 0 {
		run.State, run.Reason = history.TurnQueued, "earlier activities of its worker"
	}
	*c = run
	return w
}

// waitsInWorker reports whether an episode may wait behind activities in its worker.
func waitsInWorker(c history.Cause) bool { return c.Worker != "" && c.State == history.TurnQueued }

// awaitsLostWorker reports whether an entity waits for a worker whose node has gone away.
func awaitsLostWorker(c history.Cause, f Facts) bool {
	return f.LostNode != "" && c.Worker == "" && episodeRuns(c)
}

// mayLackSteps reports whether a wait that is only guessed is the work of a wrong release.
func mayLackSteps(c history.Cause, f Facts) bool {
	return f.Quiet && (c.Kind == history.WaitsForEvent || c.Kind == history.WaitsForTimer && c.Task != nil)
}

// aboutBacklog says behind what an item waits in its worker.
func aboutBacklog(w *history.Worker) []string {
	if w == nil || w.Ahead == 0 {
		return nil
	}
	earlier := fmt.Sprintf("%d earlier activities", w.Ahead)
	if w.Ahead == 1 {
		earlier = "an earlier activity"
	}
	return []string{"It may not have begun: that worker has not answered " + earlier + ". Python and Java run turns and activities in one queue."}
}

// aboutWorkers says what workers have to do with the last cause of a trail.
func aboutWorkers(c history.Cause, f Facts) (all []string) {
	if awaitsLostWorker(c, f) {
		return []string{fmt.Sprintf("A worker of node %s had its operation when that node went away, and may still run it.", f.LostNode)}
	}
	if !c.OnWorker && c.Worker == "" || c.Kind == history.WaitsForActivity || waitsInWorker(c) {
		return nil
	}
	if c.Worker != "" {
		return []string{fmt.Sprintf("It runs on worker %q.", c.Worker)}
	}
	if c.Kind == history.WaitsForTimer && c.Task != nil {
		all = append(all, "It may also wait for an event: workers do not tell.")
	}
	if mayLackSteps(c, f) {
		all = append(all, "A Python release that lacks its last steps answered its last turn with no action.")
	}
	if len(f.Workers) == 0 {
		return append(all, "It runs on a worker. No connected worker asks for its code.")
	}
	return append(all, fmt.Sprintf("It runs on a worker. Connected workers that ask for its code: %s.", strings.Join(f.Workers, ", ")))
}

// howWorkerIs gives the signs of life of the worker that has the last cause of a trail.
func howWorkerIs(w *history.Worker) []string {
	switch {
	case w == nil:
		return nil
	case w.Go != nil:
		return []string{howGoWorkerIs(w)}
	case !w.Disconnected.IsZero():
		return []string{fmt.Sprintf("That worker disconnected at %s, but may still answer.", moment(w.Disconnected))}
	case w.Answered.IsZero():
		return []string{fmt.Sprintf("That worker has answered nothing since it connected at %s.", moment(w.Connected))}
	}
	return []string{fmt.Sprintf("That worker last answered at %s.", moment(w.Answered))}
}

// onWorker returns the advice for an instance on a worker; nil if it is the same as for Go code.
func (a advisor) onWorker(c history.Cause, f Facts) []Advice {
	switch {
	case codeOf(c) == reason.WorkerCutOff:
		return a.onReason(reason.WorkerCutOff, c)
	case awaitsLostWorker(c, f):
		return []Advice{a.seeWorkers(fmt.Sprintf("Wait. Unless that worker answers, the operation runs again at %s (--worker-operation-timeout). Restarting workers does not end the wait", moment(f.HeldUntil)))}
	case !c.OnWorker:
		return a.onGoWorker(c)
	case c.Kind == history.WaitsForEvent:
		return a.findAndRaise(f)
	case c.Kind == history.WaitsForTimer && c.Task != nil: // it may be the time limit of an event
		if c.State == "" {
			fires := fmt.Sprintf("Timer %d fires at %s; the code may no longer wait for it", *c.Task, moment(c.Until))
			return append([]Advice{{Text: fires}}, a.findAndRaise(f)...)
		}
		return append(a.on(c), a.findAndRaise(f)...)
	case c.MayLetFail():
		return []Advice{a.seeWorkers("Start a worker with the release that recorded its last steps{earlier}; it continues there by itself"), {"Or let it fail", a.about("let-fail")}}
	case c.Kind == history.WaitsForCode && len(f.Workers) == 0:
		return a.onReason(reason.NoWorker, c)
	case codeOf(c).OfWorkers() && codeOf(c).Advice() != nil:
		return a.onReason(codeOf(c), c)
	case c.Kind == history.WaitsForCode:
		return a.onReason(reason.WorkerRefused, c)
	case a.id.IsEntity() && (waitsInWorker(c) || episodeRuns(c)):
		return []Advice{a.seeWorkers("Wait until its worker answers. No other one gets the operation before --worker-operation-timeout, unless you stop that worker while its node is up")}
	case waitsInWorker(c):
		return []Advice{a.seeWorkers("Wait until those activities return, or start another worker, which gets the turn after --worker-step-timeout. To avoid the wait, run orchestrators and entities on workers without activities")}
	case episodeRuns(c):
		return []Advice{a.seeWorkers("Wait until its worker answers; after --worker-step-timeout another one is asked. Move slow work into an activity")}
	}
	return nil
}

func (a advisor) findAndRaise(f Facts) []Advice {
	if f.Quiet {
		return []Advice{
			{Text: "That release is wrong, so roll it back. The run then continues by itself, unless its code fails"},
			{"Or, after the rollback, raise an event that it does not await", a.command("raise", []string{string(a.id), "wake-up"})},
		}
	}
	return []Advice{{"Find the name of the event in its code. Raise it, if it should have come by now", a.command("raise", []string{string(a.id), "EVENT"}, "--data", "JSON")}}
}

func (a advisor) seeWorkers(text string) Advice {
	return Advice{text + ". See which workers are connected", a.command("workers", nil)}
}
