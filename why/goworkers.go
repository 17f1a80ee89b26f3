package why

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// Go workers run code as nodes do, so most causes need only another word for where it runs.

// host returns what runs the code of a cause.
func host(c history.Cause) string {
	if c.OnGoWorker {
		return "worker"
	}
	return "node"
}

// noteGoWorker completes a cause with the Go worker that runs its attempt or step. Without a name, that worker is gone.
func noteGoWorker(c *history.Cause, w *history.Worker) *history.Worker {
	c.OnWorker, c.OnGoWorker, c.Worker = false, true, w.Name
	if w.Name == "" {
		c.Reason = "its worker has lost its connection"
		return nil
	}
	return w
}

// howGoWorkerIs describes the Go worker that has the last cause of a trail.
func howGoWorkerIs(w *history.Worker) string {
	text := "That worker has release " + w.Go.ShortProgram()
	if len(w.Go.Labels) > 0 {
		text += " and the labels " + history.DescribeLabels(w.Go.Labels)
	}
	text += fmt.Sprintf(". It uses %d of its %d slots for activities", w.Running[history.ActivityWork], w.Limits[history.ActivityWork])
	if w.Go.Withdrawn {
		return text + ", and its release is withdrawn."
	}
	if w.Go.Blocked {
		return text + ", and takes no work, because the main loop of its program is blocked."
	}
	if w.Go.Stopping {
		return text + ", and is stopping."
	}
	return text + "."
}

// onGoWorker returns the advice for an instance whose code only Go workers bind; nil if it is as for nodes. The
// node has put into the reason what it knows of the workers.
func (a advisor) onGoWorker(c history.Cause) []Advice {
	var text string
	switch {
	case !c.OnGoWorker:
		return nil
	case episodeRuns(c):
		text = "Wait until its code returns. If that hangs, look for a loop or a blocking call, and move slow work into an activity. For Go code, the log of its worker has the stack"
	case c.Kind != history.WaitsForCode || c.State != history.CodeUnbound:
		return nil
	case c.Withheld():
		text = "Wait for the check, or start workers that pass preflight, such as those of the old release"
	case codeOf(c).Advice() != nil:
		return a.onReason(codeOf(c), c)
	default:
		return a.onReason(reason.OtherVersions, c)
	}
	return []Advice{a.seeWorkers(text)}
}

// onGoActivity returns the first advice for an activity that only Go workers bind, if it differs from that for nodes.
func (a advisor) onGoActivity(c history.Cause) (_ Advice, differs bool) {
	var text string
	switch {
	case !c.OnGoWorker:
	case c.State == history.ActivityRunning && c.Reason != "" && c.Worker == "", codeOf(c) == reason.WorkerGrace:
		text = "Wait: the worker has a short grace to connect again and claim the attempt. After that, the attempt is lost, and another worker gets the activity unless it is AtMostOnce"
	case codeOf(c) == reason.NoLabels:
		text = fmt.Sprintf("Start a worker that binds activity %q, with these labels (in Go: worker.WithLabels)", c.Target)
	case c.State == history.ActivityUnbound:
		text = fmt.Sprintf("Start a worker that binds activity %q. If an autoscaler should do that, check it", c.Target)
	case c.State == history.ActivityQueued:
		text = "Wait until other activities return; if they hang, give them a Timeout. Or start more workers, or let each run more (in Go: worker.WithActivities, worker.WithMemory)"
	}
	return a.seeWorkers(text), text != ""
}
