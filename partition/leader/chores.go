package leader

import (
	"math"
	"time"

	"github.com/reprise-run/reprise/internal/background"
	"github.com/reprise-run/reprise/internal/freeze"
)

// chore is work that the loop does without an input.
type chore struct {
	runs states
	// due returns the uptime at which there is something to do, or [atOnce], or [never]. The
	// loop wakes up for it and calls do no earlier. After do, due must return a later time,
	// unless there is more to do at once.
	due func() time.Duration
	do  func() error
}

const (
	atOnce = time.Duration(0)
	never  = time.Duration(math.MaxInt64)
)

// dueIf is the due time of a chore that has something to do now, or nothing at all.
func dueIf(due bool) time.Duration {
	if due {
		return atOnce
	}
	return never
}

// states says in which states of the leader a chore runs.
type states struct {
	inPause    bool         // also while the cluster is paused
	lastStage  freeze.Stage // up to this stage of a freeze
	needsSpace bool         // not while the disks are full
}

var (
	// always is only for chores that run no code, fire no timer and delete no instance. All others stop in a pause.
	always          = states{lastStage: freeze.Frozen, inPause: true}
	unlessPaused    = states{lastStage: freeze.Frozen}
	untilFrozen     = states{lastStage: freeze.EndingTurns}
	whileTurnsBegin = states{lastStage: freeze.EndingActivities}
	whileThawed     = states{lastStage: freeze.Thawed}
)

func (s states) withSpace() states {
	s.needsSpace = true
	return s
}

// allChores returns the table of chores, in the order in which the loop does them.
func (l *loop) allChores() []chore {
	return []chore{
		{unlessPaused, l.episodes.roundDue, l.episodes.endRound},
		{unlessPaused, l.instances.runnable.sweepDue, l.instances.runnable.sweep},
		{whileThawed, l.timers.due, l.timers.fireDue},
		{unlessPaused, l.instances.readyDue, l.instances.loadReady},
		{unlessPaused, l.backpressure.lanesDue, l.backpressure.retryForLanes},
		{unlessPaused, l.backpressure.entitiesDue, l.backpressure.askForRoom},
		{unlessPaused, l.parking.levelDue, l.parking.scanBelowLevel},
		{unlessPaused, l.parking.due, l.parking.retryPage},
		{unlessPaused, l.workerScan.due, l.workerScan.retryPage},
		{whileThawed, l.entityWaits.due, l.entityWaits.scanPage},
		{unlessPaused, l.entityWaits.retryDue, l.entityWaits.retryParked},
		{unlessPaused, l.memoryLines.due, l.memoryLines.step},
		{unlessPaused, l.trials.codecRoundDue, l.trials.beginCodecRound},
		{unlessPaused, l.trials.due, l.trials.step},
		{unlessPaused, l.activities.recovery.due, l.activities.recovery.recoverPage},
		{unlessPaused, l.activities.heldDue, l.activities.checkHeld},
		{unlessPaused, l.activities.suspectsDue, l.activities.trySuspects},
		{unlessPaused, l.activities.waiting.sweepDue, l.activities.waiting.sweep},
		{unlessPaused, l.activities.waiting.passDue, l.activities.waiting.pass},
		{untilFrozen, l.activities.permits.permitQueuesDue, l.activities.permits.workPermitQueues},
		{untilFrozen.withSpace(), l.activities.notes.notesDue, l.activities.notes.writeNotes},
		{whileThawed, l.timers.gracesDue, l.timers.askForFunctions},
		{always, l.state.countsDue, l.state.CountPage},
		{unlessPaused, l.state.unboundDue, l.state.countUnboundPage},
		{unlessPaused, l.queueOwners.due, l.queueOwners.step},
		{unlessPaused, l.heldEvents.due, l.retryHeldEvents},
		{always, l.heldDue, l.deliverAllHeld},
		{always, l.lanes.localDue, l.lanes.deliverLocal},
		{always, l.instances.surplusDue, l.instances.leaveSurplus},
		{always, l.instances.unstoredDue, l.instances.storeOverdue},
		{unlessPaused, l.episodes.slowDue, l.episodes.handleSlow},
		{always, l.lanes.due, l.lanes.maintain},
		l.paced(new(background.Pacer), chore{whileThawed.withSpace(), l.indexer.due, l.indexer.step}),
		l.paced(&l.lister.pacer, chore{always, l.lister.due, l.lister.step}),
		{whileThawed.withSpace(), l.revivals.due, l.revivals.step},
		{whileThawed, l.retention.due, l.retention.step},
		l.paced(new(background.Pacer), chore{whileThawed, l.hubDeletion.due, l.hubDeletion.step}),
		{whileThawed, l.expiry.due, l.expiry.step},
		{always, l.bulkPurges.due, l.purgeBulkPage},
		{always, l.purger.due, l.purger.step}, // each purge checks the state itself, because requests need an answer
		{unlessPaused, l.limiters.due, l.limiters.serveDue},
		{unlessPaused, l.limiters.sweepDue, l.limiters.sweepPage},
		{always, l.answers.due, l.answers.deleteOld},
		{unlessPaused, l.instances.restedDue, l.instances.retryRested},
		{whileTurnsBegin.withSpace(), l.workerLines.due, l.workerLines.advance},
		{whileTurnsBegin, l.episodes.due, l.episodes.startReady},
		{unlessPaused, l.streamWrites.due, l.streamWrites.step},
		{unlessPaused, l.episodes.reportDue, l.episodes.report},
	}
}

// paced makes a chore give way that handles a page of rows in the loop. Those that use the [purger] end their steps later,
// and tell their pacers themselves.
func (b *base) paced(p *background.Pacer, c chore) chore {
	due := func() time.Duration { return max(c.due(), p.Due(rowsPerPage)) }
	return chore{c.runs, due, func() error {
		p.Begin(b.elapsed())
		err := c.do()
		p.End(b.cfg.Background, b.elapsed(), rowsPerPage)
		return err
	}}
}

// noteForeground tells the background work of what the step has done for users.
func (l *loop) noteForeground() {
	if p := &l.instances.runnable.pace; p.foreground > 0 {
		l.cfg.Background.Foreground(p.foreground)
		l.lister.pacer.Earn(2 * p.foreground)
		p.foreground = 0
	}
}

// chooseChores fills l.chores from the table. It must be called whenever l.paused changes. A freeze and full disks
// come and go, so they become part of due.
func (l *loop) chooseChores() {
	l.chores = nil // a step may still range over the old ones
	for _, c := range l.allChores() {
		if l.paused && !c.runs.inPause {
			continue
		}
		if c.runs.needsSpace {
			c.due = l.whileSpace(c.due)
		}
		if c.runs.lastStage < freeze.Frozen {
			c.due = l.belowStage(c.runs.lastStage+1, c.due)
		}
		l.chores = append(l.chores, c)
	}
}
