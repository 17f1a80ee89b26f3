package partition

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// After a rewind, a run keeps the rule of [rewind.Claims]. The history records what the code decides, as always,
// so replay is unchanged. But each step is first held back in a row; see guardheld.go. When the code has got all that the
// rewind gives it again, the turn releases what the rule allows; see guardturn.go. A turn after which nothing could
// happen any more is not recorded, so that other code can try it; see guardpark.go.

// guard is the state of that.
type guard struct {
	choices *history.Guard
	decided bool // the choices have changed since the last turn, or the run was parked for them
	// claims is nil once they are done, and nothing is held. The choices still apply then.
	claims *rewind.Claims
	reason string // of the rewind, for the children that are held
	// firstNew is the first number in the inbox behind the messages that the code has had before.
	firstNew uint64
	// held counts the steps that are held back, and heldAgain those of them that are not new.
	held, heldAgain int64
	unsentBytes     int64 // the sum of [holding].Bytes
	// hadSections is set if the code may need a critical section to claim its steps.
	hadSections bool
	// interrupted is set if the server has ended the run while messages from before the rewind still waited.
	interrupted bool
	// stopped is since when time stands still for the run; zero: it does not. See guardclock.go.
	stopped time.Time
	// shown counts the episodes whose new steps the operator had seen at the last decision.
	shown int64
	// hasItems is set if the rewind has kept items of streams; see keptitems.go.
	hasItems bool
	// staleSection is one more than the ID of the last critical section with an old answer; see guardsections.go.
	staleSection int32
}

func guardField(c *pack.Codec, v **guard) {
	rows.NestedField(c, *v != nil, pack.Count(12, *v != nil && (*v).hasItems, *v != nil && (*v).staleSection != 0), func() {
		g := rows.OrNew(v)
		rows.ValueField(c, &g.choices)
		rewind.ClaimsField(c, &g.claims)
		pack.Text(c, &g.reason)
		pack.Number(c, &g.firstNew)
		pack.Number(c, &g.held)
		pack.Number(c, &g.heldAgain)
		c.Time(&g.stopped)
		c.Bool(&g.decided)
		pack.Number(c, &g.unsentBytes)
		c.Bool(&g.hadSections)
		c.Bool(&g.interrupted)
		pack.Number(c, &g.shown)
		c.Bool(&g.hasItems)
		pack.Number(c, &g.staleSection)
	}, 13, 14)
}

// IsClaiming reports whether the instance runs, and must still claim steps or holds work back after a rewind.
func (r *Record) IsClaiming() bool {
	return r.guard != nil && r.guard.claims != nil && !r.Status.Ended()
}

// HeldBack returns how many steps such an instance holds back.
func (r *Record) HeldBack() int64 {
	if !r.IsClaiming() {
		return 0
	}
	return r.guard.held
}

// Guard returns the operator's decisions; nil if the instance was not rewound, or by an older release without a guard.
// They are not changed in place.
func (r *Record) Guard() *history.Guard {
	if r.guard == nil {
		return nil
	}
	return r.guard.choices
}

// guardOptions returns the options for the plan of a rewind.
func guardOptions(s Reader, a Address, r *Record, o RewindOptions) (rewind.Options, error) {
	options := rewind.Options{Choice: o.Undone, Guard: o.Guard.With(), Below: o.Below, Followed: o.Followed}
	options.KeepsCancellation, options.FailuresOnly = !o.WithParent, o.BelowRerunLevel
	if r.guard == nil {
		return options, nil
	}
	options.Followed = options.Followed || r.IsClaiming() && r.guard.claims.Followed() // its parent still waits
	options.Held, options.LostMessages = make(map[int32]bool), r.guard.interrupted
	for _, group := range []uint64{heldGroup, stoppedGroup} {
		all, err := readHeld(s, a, group)
		if err != nil {
			return options, err
		}
		for _, h := range all {
			options.Held[h.id] = true
		}
		if len(options.Held) == 0 && options.Guard.From != "" { // it can go back further, and then sets its timers anew
			break
		}
	}
	return options, nil
}

// raiseGuard begins the guard of a rewind. The record must have the new execution, and the inbox its messages.
func (w *rewinding) raiseGuard() error {
	if err := forgetGroups(w, w.r, rerunsPrefix(w.a, w.Past.Execution)); err != nil {
		return err
	}
	g := &guard{}
	if len(w.Held) > 0 {
		g = w.r.guard
		g.shown = 0
		g.stopped = g.stopped.Add(w.pause) // the rewind itself moves the deadline by that
	} else if err := forgetGroups(w, w.r, rows.KeptPrefix(w.a, stoppedGroup), rows.KeptPrefix(w.a, impasseGroup)); err != nil {
		return err
	}
	g.choices, g.claims, g.firstNew = &history.Guard{Decisions: w.Guard.Decisions}, w.Claims(w.holdsAll), w.r.NextMessage-uint64(len(w.untaken))
	if w.r.guard, g.hasItems = g, w.hasItems; g.claims != nil {
		g.reason, g.hadSections = w.reason, w.HasEarlierSteps() || slices.ContainsFunc(w.Past.Rows[w.Cut:], requestsLock)
	}
	return w.keepReruns()
}

// hold holds back a step for which the code waits at the cut.
func (w *rewinding) hold(d *rewind.Decision, fx *Effects) error {
	intent, _ := history.IntentOf(d.Body)
	h := holding{Episode: d.Row, Target: intent.Target, Resumed: true}
	if b, ok := d.Body.(*history.TaskScheduled); ok && b.Options != nil {
		h.Limit = w.Past.WithWholeTime(d, b).Options.ScheduleToClose
	}
	return newGuarded(w, w.a, w.r, Turn{}, fx).hold(d.ID, w.MarkOf(d), h)
}

// oldStep is a kept row with a mark.
type oldStep struct {
	key []byte
	*kept
}

// scanOldSteps calls fn with the steps under a prefix for which the code has not asked again, until it returns false.
// claims may be nil. fn must not keep the input or the outcome.
func scanOldSteps(s Reader, prefix []byte, claims *rewind.Claims, fn func(oldStep) bool) error {
	return rows.ScanWhole(s, prefix, rows.PrefixEnd(prefix), func(key, value []byte, _ int) (bool, error) {
		k, err := decodeKept(value)
		if err == nil {
			err = k.updateMark(claims, keptID(key))
		}
		if err != nil || k.Held != nil || !k.hasInput() && !claims.Knows(k.Mark) {
			return true, err
		}
		return fn(oldStep{slices.Clone(key), k}), nil
	})
}

// readMarks returns the marks of all such steps.
func readMarks(s Reader, a Address, claims *rewind.Claims) (marks []*rewind.Mark, err error) {
	err = scanOldSteps(s, rows.Key(a, TableKept, 0), claims, func(old oldStep) bool {
		old.Mark.Failure = nil
		marks = append(marks, old.Mark)
		return true
	})
	return marks, err
}

// updateMark gives a step that an earlier rewind has kept its mark. k may be nil.
func (k *kept) updateMark(claims *rewind.Claims, id int32) error {
	if k == nil || !k.hasInput() || claims.Knows(k.Mark) {
		return nil
	}
	if k.Mark != nil {
		k.Mark = k.Mark.Earlier()
		return nil
	}
	step := &history.PlannedStep{Number: id, Kind: rewind.KindOfIntent(k.Intent), Name: k.Intent.Name, Before: history.WasFailed}
	var failure *history.Failure
	if len(k.Outcome) > 0 {
		outcome, err := rows.DecodeEvent(k.Outcome)
		if err != nil {
			return err
		}
		failure = history.FailureIn(outcome.Body)
	}
	if k.isDone() && failure == nil {
		step.Before = history.WasCompleted
	} else if k.Unclear || failure != nil && failure.OutcomeUnclear() {
		step.Before = history.WasUnknown
	}
	k.Mark = rewind.Mark{Step: step, InForce: step.Before != history.WasFailed || step.Kind == history.StepChild, Again: !k.isDone()}.Earlier()
	return nil
}

// claim notes that the code has asked for a kept step. k may be nil.
func (r *Record) claim(k *kept) {
	if r.IsClaiming() && k != nil && k.Mark != nil {
		r.guard.claims.Claim(k.Mark, r.guard.choices)
	}
}

// Decide gives an instance that [Record.IsClaiming] the decisions that hold from now on. The caller gives it a turn.
func Decide(s Store, a Address, r *Record, choices *history.Guard, now time.Time) error {
	marks, err := readMarks(s, a, r.guard.claims)
	if err != nil {
		return err
	}
	r.guard.decided = r.guard.decided || !slices.Equal(choices.Decisions, r.guard.choices.Decisions)
	r.guard.choices, r.Updated = choices, now
	r.guard.claims.Recount(marks, choices)
	if r.Parked.Cause == NeedsDecision {
		r.guard.shown = r.Episodes + 1
		unpark(s, a, r)
	}
	setReady(s, a, r)
	return writeRecord(s, a, r)
}
