package partition

import (
	"math"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// One turn settles at most maxReleasedBytes of held steps, each of which counts with releasedStepBytes besides its
// payload. Further turns do the rest.
const (
	maxReleasedBytes  = 1 << 20
	releasedStepBytes = 1 << 10
)

// maxUnsentBytes bounds the new messages, calls and children that are held. They are released all at once, because the
// run may end in that turn. Beyond it, the run parks. While they get old results, turn by turn, maxUnpairedBytes applies.
const (
	maxUnsentBytes   = 2 << 20
	maxUnpairedBytes = 16 << 20
)

// begin is called before the decisions of a turn.
func (g *guarded) begin() error {
	if g.claims.NeedsRecount() {
		marks, err := readMarks(g, g.a, g.claims)
		if err != nil {
			return err
		}
		g.claims.Recount(marks, g.choices)
	}
	if slices.ContainsFunc(g.t.Messages, wakesCode) {
		g.claims.Wake(g.r.LastID)
	}
	return deleteKept(g, g.r, impasseKey(g.a))
}

func wakesCode(m *InboxMessage) bool {
	return rewind.IsSent(m.Event.Body) || m.Event.Body.Kind() == history.KindTimerFired
}

func (g *guard) isReturned(m *InboxMessage) bool { return m.Number != 0 && m.Number < g.firstNew }

// finish is called after the decisions of a turn that does not end the execution. It reports whether the run can go on.
func (g *guarded) finish() (goesOn bool, err error) {
	local := g.t.Episode.NextLocal
	now := local != nil || g.unsentBytes > maxUnsentBytes
	if !now && g.hasNews() {
		return true, g.setClock(g.held > 0)
	}
	if err := g.findLocal(local); err != nil {
		return false, err
	}
	if err := g.settle(now); err != nil {
		return false, err
	}
	if err := g.setClock(g.held > 0); err != nil {
		return false, err
	}
	switch {
	case g.unsentBytes > maxUnsentBytes && !g.reused, g.unsentBytes > maxUnpairedBytes, g.locksInVain():
	case local != nil:
		goesOn = local.Allowed || g.allowsLocal()
	default: // the timers that have not stopped belong to steps that run
		goesOn = g.held == 0 || g.hasNews() || g.stepRuns() || g.r.Timers > 0
	}
	if goesOn && g.held == 0 && g.claims.Done() {
		g.claims, g.reason = nil, ""
	}
	return goesOn, nil
}

// locksInVain reports whether all that is left to the code is a new critical section. It would park in there, and block
// the entities.
func (g *guarded) locksInVain() bool {
	return !g.hadSections && !g.claims.AllClaimed() && g.r.Activities+g.r.Children+g.r.Calls == 0 && requestsLock(g.t.Episode.Decided)
}

func requestsLock(episode []history.Event) bool {
	return slices.ContainsFunc(episode, func(e history.Event) bool { return e.Body.Kind() == history.KindEntityLockRequested })
}

// end is called before the end of the execution. If the server decides that, the next rewind goes on from here.
func (g *guarded) end(e history.Event) error {
	if g.t.ByServer || e.ID == history.NoID {
		g.interrupted = slices.ContainsFunc(g.t.Waiting, g.isReturned)
		return nil
	}
	defer func() { g.r.guard = &guard{choices: &history.Guard{}} }() // so the next rewind knows of this one
	if g.claims == nil {
		return nil
	}
	if err := g.settle(true); err != nil {
		return err
	}
	return g.setClock(false)
}

// hasNews reports whether the code is about to get an outcome, a cancellation, or a message that it had before the
// rewind. It may claim or cancel steps then, so nothing is released before that.
func (g *guarded) hasNews() bool {
	if g.t.Episode.Paused() || len(g.fx.Returned) > 0 {
		return true
	}
	dropped := make(map[int]bool, len(g.fx.Dropped))
	for _, i := range g.fx.Dropped {
		dropped[i] = true
	}
	for i, m := range g.t.Waiting {
		_, isOutcome := history.OutcomeOf(m.Event.Body)
		if (isOutcome || m.Event.Body.Kind() == history.KindExecutionCancelRequested || g.isReturned(m)) && !dropped[i] {
			return true
		}
	}
	return false
}

// stepRuns reports whether something will give the code an outcome.
func (g *guarded) stepRuns() bool {
	return g.r.Activities+g.r.Children+g.r.Calls > 0 || g.r.Place.Waits() || g.awaitsLock
}

// settle applies the operator's decisions to the held steps, and releases those that the rule allows. With now, the code
// cannot go on before that.
func (g *guarded) settle(now bool) error {
	err := ReadSections(g, g.a, func(_ int32, s *Section) bool {
		g.awaitsLock = !s.Entered
		return s.Entered
	})
	if err != nil || g.held == 0 || g.heldAgain == 0 && !g.claims.StepsClaimed() && g.stepRuns() && !now {
		return err
	}
	if err := g.releaseAllowed(now); err != nil || !now && (g.hasNews() || g.stepRuns()) {
		return err
	}
	// Only now is it certain that the code does not ask with the old inputs, too.
	if err := g.reuseResults(); err != nil || !g.reused || !now && g.hasNews() {
		return err
	}
	return g.releaseAllowed(now)
}

// releaseAllowed gives the code the failures that it is to keep, and otherwise releases steps in their order.
func (g *guarded) releaseAllowed(now bool) error {
	all, err := readHeld(g, g.a, heldGroup)
	if err != nil {
		return err
	}
	found, err := g.overtaken(g.withLocal(all))
	if err != nil {
		return err
	}
	ends := g.t.Episode.Completion() != nil
	keepsFailure := func(h heldStep) bool {
		if m := h.Mark; !m.Again { // a standing decision must not fail steps that are really new
			return h.Held.Episode < g.shown && m.Has(history.KeepFailure, g.choices) && found[h.id] && m.CanFail()
		}
		return h.Mark.KeepsFailure(g.choices)
	}
	overtaken := func(h heldStep) bool { return found[h.id] && !keepsFailure(h) }
	onlyFailures := !now && slices.ContainsFunc(all, keepsFailure)
	g.undecided = !ends && slices.ContainsFunc(all, overtaken)
	waits := make(map[history.InstanceID]bool) // messages to one receiver keep their order
	postponed := false
	for _, h := range all {
		bytes, tooMuch := 0, g.settledBytes > maxReleasedBytes && h.Held.Bytes == 0
		switch target := h.Held.Target; {
		case ends && (!g.claims.AllClaimed() || g.claims.Followed() && h.Mark.Step.Kind != history.StepActivity && overtaken(h)): // it parks
			continue
		case ends && (h.Mark.Step.Kind == history.StepActivity || keepsFailure(h) || overtaken(h) || tooMuch): // nothing awaits it
			if err := g.drop(h); err != nil {
				return err
			}
			continue
		case tooMuch:
			waits[target], postponed = target != "", true
			continue
		case keepsFailure(h):
			g.fail(h.id, h.Mark, oldFailure(h.Mark))
			bytes, err = h.Mark.Failure.Bytes(), g.withdraw(h, nil)
		case onlyFailures, waits[target], overtaken(h), g.holds(h.Mark):
			waits[target] = target != ""
			continue
		default:
			bytes, err = g.release(h)
		}
		if err != nil {
			return err
		}
		if h.Held.Bytes == 0 {
			g.settledBytes += bytes + releasedStepBytes
		}
	}
	if postponed {
		g.addEmptyTurn()
	}
	return nil
}

// addEmptyTurn gives the run another turn, which its code does not notice.
func (g *guarded) addEmptyTurn() {
	g.fx.Returned = append(g.fx.Returned, &InboxMessage{Event: arrivedEvent(g.t.Began, history.OrchestratorStarted{})})
}

// withLocal adds the next local activity to the held steps.
func (g *guarded) withLocal(held []heldStep) []heldStep {
	if g.local == nil {
		return held
	}
	return append(slices.Clip(held), heldStep{math.MaxInt32, &kept{Mark: g.local, Held: &holding{Episode: g.r.Episodes}}})
}

// overtaken is [rewind.Claims.Overtaken].
func (g *guarded) overtaken(all []heldStep) (map[int32]bool, error) {
	held := make([]rewind.Held, len(all))
	for i, h := range all {
		held[i] = rewind.Held{Mark: h.Mark, ID: h.id, Episode: h.Held.Episode}
	}
	return g.claims.Overtaken(held, g.choices, func(i int) ([]history.Item, error) {
		if all[i].Mark == g.local {
			return nil, nil
		}
		e, err := g.decisionOf(all[i])
		return e.Items(), err
	})
}

// holds reports whether a step must wait. A new one may be the fallback of one that is overtaken.
func (g *guarded) holds(m *rewind.Mark) bool {
	return g.claims.Awaited(m, g.choices) != nil || g.undecided && !m.Again
}

// findLocal finds the mark of the next local activity, if the turn has paused before one that must be allowed.
func (g *guarded) findLocal(next *history.NextLocal) (err error) {
	if next == nil || next.Allowed {
		return nil
	}
	var k *kept
	if len(next.Ref) > 0 {
		g.localKey = append(rows.Key(g.a, TableKept, len(next.Ref)), next.Ref...)
		if k, err = readKept(g, g.localKey); k != nil && err == nil {
			err = k.updateMark(g.claims, keptID(g.localKey))
		}
	}
	if k != nil && k.Mark != nil {
		g.local = k.Mark
	} else if err == nil {
		g.local, err = takeRerun(g, g.a, g.r, rewind.NewStep(history.StepLocal, next.Name, ""), history.NoID, next.Input)
		if err == nil && !g.local.Again && g.choices.Has(history.KeepResult, next.Name) {
			err = g.reuseLocal(next)
		}
	}
	if err == nil {
		g.claims.Ask(g.local)
	}
	return err
}

// allowsLocal reports whether the attempt of a local activity may go on. It claims its step only when it has. If it
// is to keep an old outcome, the host must read the kept rows anew.
func (g *guarded) allowsLocal() bool {
	before := g.claims
	defer func() { g.claims = before }()
	g.claims = before.Clone()
	g.claims.Claim(g.local, g.choices)
	return g.localIsDone || g.local.KeepsFailure(g.choices) ||
		!g.local.NeedsDecision(g.choices) && !g.claims.MayBeReplaced(g.local, g.choices) && !g.holds(g.local)
}
