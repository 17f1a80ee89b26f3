package leader

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/partition"
)

// Unlike a pause, a freeze meets a leader at work. So it removes nothing from memory: attempts wait as if no node had
// room, and turns as if the disks were full. Each entry stores the state of the freeze, because the next leader may be
// on a node that has not heard of it.

// maxFreezeWaits bounds [api.FreezeAnswer].WaitsFor.
const maxFreezeWaits = 3

// FollowFreeze gives the partition a state of the freeze, unless it has a newer one. It may be repeated.
func (l *Leader) FollowFreeze(ctx context.Context, req api.FreezeRequest) (api.FreezeAnswer, error) {
	q := freezeQuestion{req.State, make(chan api.FreezeAnswer, 1)}
	return askLoop(ctx, l, q, q.done)
}

// freezeQuestion is an input: a call of [Leader.FollowFreeze].
type freezeQuestion struct {
	state freeze.State
	done  chan api.FreezeAnswer // capacity 1
}

func (freezeQuestion) fail() {} // the caller sees the end of the leadership

func (q freezeQuestion) handle(l *loop) error {
	l.followFreeze(q.state)
	if l.freeze.Stage.Freezing() {
		if err := l.activities.endOverdue(); err != nil {
			return err
		}
	}
	answer := api.FreezeAnswer{State: l.freeze, WaitsFor: l.freezeWaitsFor()}
	l.state.open.needed = true
	l.whenCommitted(func() { q.done <- answer })
	return nil
}

// recoverFreeze gives a new leader the newer one of the stored state and that of its node.
func (l *loop) recoverFreeze(meta partition.Meta) {
	l.thawed = meta.Thawed
	l.thawAfterRestore()
	l.followFreeze(meta.Freeze)
	l.followNodeFreeze()
}

// thawAfterRestore notes when the heir of a frozen cluster first works.
func (b *base) thawAfterRestore() {
	if b.restored.Seamless() && b.thawed.IsZero() && !b.paused {
		b.thawed = b.now
	}
}

// followNodeFreeze takes the state that the node knows, if that is newer.
func (l *loop) followNodeFreeze() {
	if l.cfg.Freeze != nil {
		l.followFreeze(l.cfg.Freeze())
	}
}

func (l *loop) followFreeze(to freeze.State) {
	if to.Since <= l.freeze.Since {
		return
	}
	held := l.holdsAttempts()
	l.freeze = to
	l.readers.inFreeze.Store(l.holdsAttempts())
	switch {
	case l.holdsTurns():
		for _, in := range l.instances.loaded {
			in.refuseQueries(api.ErrFrozen)
		}
	case held && !l.holdsAttempts():
		l.thawed = l.now
		l.setFlags(func(f *flags) { f.capacity = true })
	}
}

// endOverdue does for running attempts what the timers of ScheduleToClose would, or the freeze could wait for ever.
func (ac *activities) endOverdue() error {
	var overdue []*attempt
	for _, in := range ac.instances.loaded {
		for _, a := range in.attempts {
			if a.state == attemptRunning && isPast(a.row.CloseBy, ac.now) {
				overdue = append(overdue, a)
			}
		}
	}
	slices.SortFunc(overdue, func(a, b *attempt) int { return a.id.Fence.Compare(b.id.Fence) })
	for _, a := range overdue[:min(len(overdue), rowsPerPage)] {
		if err := ac.fail(a, closeTimeout(a)); err != nil {
			return err
		}
	}
	return nil
}

// freezeWaitsFor returns [api.FreezeAnswer].WaitsFor.
func (l *loop) freezeWaitsFor() (some []string) {
	if l.freeze.Stage == freeze.Frozen && len(l.answers.pending) > 0 { // of attempts that were canceled or lost
		return []string{fmt.Sprintf("partition %d stores its last requests", l.cfg.Partition)}
	}
	if !l.freeze.Stage.Freezing() {
		return nil
	}
	note := func(format string, args ...any) {
		some = append(some, fmt.Sprintf(format, args...))
		slices.Sort(some) // map order must not decide which ones stay
		some = slices.Compact(some)
		some = some[:min(len(some), maxFreezeWaits)]
	}
	if !l.activities.recovery.surveyed || len(l.activities.recovery.late.awaited) > 0 {
		note("the new leader of partition %d asks nodes and workers what they run", l.cfg.Partition)
	}
	for _, in := range l.instances.loaded {
		for _, a := range in.attempts {
			if a.state == attemptRunning || a.state == attemptFinished || a.recordingIntent {
				note("activity %q of %q runs", a.row.Name, in.ref)
			}
		}
		if l.holdsTurns() && in.job != nil && in.job.queries == nil {
			note("the code of %q runs", in.ref)
		}
	}
	if l.holdsTurns() && l.instances.unstoredDue() != never {
		note("partition %d stores its last messages", l.cfg.Partition)
	}
	return some
}

func (b *base) holdsAttempts() bool { return b.freeze.Stage >= freeze.EndingActivities }
func (b *base) holdsTurns() bool    { return b.freeze.Stage >= freeze.EndingTurns }

// freezeRefuses reports whether the freeze forbids a request. Running activities, also local ones, may still
// change things, or the freeze would make them fail.
func (b *base) freezeRefuses(q *request) bool {
	return b.freeze.Stage == freeze.Frozen || b.holdsAttempts() && !q.identity.ByActivity
}

// belowStage delays a chore while the freeze has this stage or a later one.
func (b *base) belowStage(stage freeze.Stage, due func() time.Duration) func() time.Duration {
	return func() time.Duration {
		if b.freeze.Stage >= stage {
			return never
		}
		return due()
	}
}

// hasRoom is [Dispatcher].HasRoom, except that there is none in a freeze.
func (ac *activities) hasRoom(activity history.Work, options *history.TaskOptions, attempts int) bool {
	return !ac.holdsAttempts() && !ac.handsOver() && ac.cfg.Dispatcher.HasRoom(activity, options, attempts)
}

// delaysFreeze reports whether code runs. Its instance does not wait for the freeze: the freeze waits for it.
func delaysFreeze(c history.Cause) bool {
	return c.State == history.ActivityRunning || c.State == history.ActivityCanceled && c.Node != "" || !c.Began.IsZero()
}

// frozenCluster is the cause of all that wait in a frozen cluster.
var frozenCluster = history.Cause{Kind: history.WaitsForCapacity, State: history.ClusterFrozen, Reason: "the cluster is frozen"}
