package leader

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Code that uses a queue or a limiter is parked until all nodes know these. It must not run without its limit.
// Code that publishes to a stream waits in the same way; see streampublish.go.

const (
	belowFlowControl = "queues and limiters need a newer format level: upgrade all nodes of the cluster"
	// flowControlName is the name under which these instances are parked.
	flowControlName = partition.BelowLevel
	// flowControlPoll is how often the leader looks at the level while there are any.
	flowControlPoll = time.Second
)

// needsFlowControl reports whether a decision uses a queue or a limiter.
func needsFlowControl(decision history.Body) bool {
	switch b := decision.(type) {
	case *history.SubOrchestrationInstanceCreated:
		return partition.QueueOfChild(b) != nil
	case *history.TaskScheduled:
		return b.Options != nil && b.Options.Limiter != nil
	}
	return false
}

// checkLevel reports why the cluster cannot record a decision yet.
func (bp *backpressure) checkLevel(e history.Event) error {
	decision := e.Body
	if decision.Kind() == history.KindEventSent && e.HasNote() && !bp.cfg.atLevel(history.EffectsLevel) { // other notes are left out
		return bp.waitForLevelOf(history.EffectsLevel, "StartAndSend needs a newer format level: upgrade all nodes of the cluster")
	}
	if b, ok := decision.(*history.SubOrchestrationInstanceCreated); ok && b.Queue != nil && b.Queue.Limits.CountsAway() && !bp.cfg.atLevel(history.EffectsLevel) {
		return bp.waitForLevelOf(history.EffectsLevel, "CancelWithoutPlace needs a newer format level: upgrade all nodes of the cluster")
	}
	if history.EditionOf(decision) > 0 && !bp.cfg.atLevel(history.EditionLevel) {
		return bp.waitForLevelOf(history.EditionLevel, "editions need a newer format level: upgrade all nodes of the cluster")
	}
	if !needsFlowControl(decision) || bp.cfg.flowControl() {
		return nil
	}
	return bp.waitForLevel(belowFlowControl)
}

// waitForLevel returns the error that parks an instance until the level has risen.
func (bp *backpressure) waitForLevel(reason string) error { return bp.waitForLevelOf(0, reason) }

// waitForLevelOf is for a higher level than that of flow control.
func (bp *backpressure) waitForLevelOf(level int, reason string) *noRoomError {
	bp.belowLevel.held, bp.neededLevel = true, max(bp.neededLevel, level)
	return &noRoomError{flowControlName, reason}
}

// levelDue returns when to look at the level for the instances that wait for it.
func (bp *backpressure) levelDue() time.Duration {
	switch {
	case !bp.belowLevel.held:
		return never
	case bp.cfg.flowControl() && bp.cfg.atLevel(bp.neededLevel):
		return atOnce
	}
	return bp.uptime + flowControlPoll
}
