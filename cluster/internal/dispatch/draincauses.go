package dispatch

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// WithDrains returns a copy of the causes of an instance that says if it waits for the code of drained nodes.
// That is not stored with a parked instance, because it changes without a turn.
func (ex *Explainer) WithDrains(work history.Work, causes []history.Cause) []history.Cause {
	if len(ex.drains.All()) == 0 {
		return causes
	}
	causes = slices.Clone(causes)
	for i := range causes {
		c := &causes[i]
		if ex.blameSentAwayWorkers(work, c) || c.Kind != history.WaitsForCode || c.More > 0 || c.Withheld() {
			continue
		}
		nodes := ex.hosts.drainedNodesWithOwnCode(work)
		if c.OnWorker || c.OnGoWorker {
			nodes = ex.directory.OnlyOnDrained(work)
		}
		switch {
		case len(nodes) == 0:
		case c.State == history.CodeUnbound && (c.OnWorker || c.OnGoWorker):
			setReason(c, "", reason.WorkersDrained, nodes...)
		case c.State == history.CodeUnbound:
			setReason(c, "no node that takes work can run it; ", reason.Drained, nodes...)
		case c.State == history.CodeMismatch, c.State == history.CodeStateMismatch, c.State == history.CodeLacksLocal, c.State == history.CodePanicked:
			setReason(c, c.Reason+"; ", reason.Drained, nodes...)
		}
	}
	return causes
}

// blameSentAwayWorkers reports whether a cause lacks a worker, while drained nodes send the workers of its task hub
// away. Then it says so in the cause.
func (ex *Explainer) blameSentAwayWorkers(work history.Work, c *history.Cause) bool {
	switch {
	case c.More > 0:
		return false
	case c.Kind == history.WaitsForActivity && c.State == history.ActivityUnbound:
		work = history.Work{Hub: work.Hub, Kind: history.ActivityWork, Name: c.Target}
	case c.Kind != history.WaitsForCode || c.State != history.CodeUnbound || c.Withheld():
		return false
	}
	nodes := ex.directory.SentAwayBy(work.Hub)
	if len(nodes) == 0 || ex.hosts.NodesBind(work) {
		return false
	}
	c.OnWorker = !c.OnGoWorker
	setReason(c, "", reason.WorkersSentAway, nodes...)
	return true
}
