package partition

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// holding is the part of a kept row that stands for a decision which is recorded, but not carried out yet.
type holding struct {
	Episode int64 // has the decision
	// Target is the child or the receiver. In a fork, that of a child is not the recorded one.
	Target history.InstanceID
	// Again is set if the step has the key or the child from before the rewind, and Resumed if the decision is that old.
	Again, Resumed bool
	// Abandoned is set for the call of an entity whose answer the code does not await any more.
	Abandoned bool
	// Bytes is what a new step adds to an entry, if even the last turn must send it.
	Bytes int64
	// Limit is the ScheduleToClose of a resumed activity.
	Limit time.Duration
	// Due is when a timer would fire if time had not stood still from Since on.
	Due, Since time.Time
}

func holdingField(c *pack.Codec, v **holding) {
	rows.NestedField(c, *v != nil, 9, func() {
		h := rows.OrNew(v)
		pack.Number(c, &h.Episode)
		pack.Text(c, &h.Target)
		c.Bool(&h.Again)
		c.Bool(&h.Resumed)
		c.Bool(&h.Abandoned)
		pack.Number(c, &h.Limit)
		c.Time(&h.Due)
		c.Time(&h.Since)
		pack.Number(c, &h.Bytes)
	})
}

// heldStep is such a row.
type heldStep struct {
	id int32
	*kept
}

func heldKey(a Address, group uint64, id int32) []byte { return keptKey(rows.KeptPrefix(a, group), id) }

// readHeld returns the rows of heldGroup or stoppedGroup, in the order of their decisions.
func readHeld(s Reader, a Address, group uint64) (all []heldStep, err error) {
	prefix := rows.KeptPrefix(a, group)
	err = rows.ScanWhole(s, prefix, rows.PrefixEnd(prefix), func(key, value []byte, _ int) (bool, error) {
		k, err := decodeKept(slices.Clone(value))
		all = append(all, heldStep{keptID(key), k})
		return true, err
	})
	return all, err
}

// guarded is a guarded run while it decides.
type guarded struct {
	Store
	*guard
	a  Address
	r  *Record
	t  Turn
	fx *Effects

	read         heldDecisions[history.Body]
	settledBytes int  // see [maxReleasedBytes]
	awaitsLock   bool // it waits to enter a critical section
	reused       bool // a new step was taken for an old one
	undecided    bool // a held step is overtaken
	// local is the mark of [history.Episode].NextLocal, and localKey its kept row, if it has one.
	local       *rewind.Mark
	localKey    []byte
	localIsDone bool // it gets an old outcome
}

func newGuarded(s Store, a Address, r *Record, t Turn, fx *Effects) *guarded {
	return &guarded{Store: s, guard: r.guard, a: a, r: r, t: t, fx: fx}
}

// intercept takes a decision that no kept outcome has answered. It returns true if nothing else must be done for it.
func (g *guarded) intercept(e history.Event) (done bool, err error) {
	switch b := e.Body.(type) {
	case *history.TimerCanceled:
		return false, g.forgetStopped(b.TimerID)
	case *history.TaskCanceled:
		return g.cancelHeld(b.TaskID, false)
	case *history.TaskCancelRequested:
		return g.cancelHeld(b.TaskID, true)
	case *history.EntityOperationCanceled:
		return g.cancelHeld(b.TaskID, false)
	case *history.SubOrchestrationInstanceCanceled:
		if b.Instance == "" {
			return g.cancelHeld(b.TaskID, b.Request)
		}
		return g.holdAs(e, rewind.NewStep(history.StepMessage, "cancel", b.Instance), b.Instance)
	case *history.UpdateCompleted:
		return false, g.claimReply(e.ID, b)
	case *history.ExecutionCompleted:
		return false, g.end(e)
	}
	intent, acts := history.IntentOf(e.Body)
	switch again := g.fx.again; {
	case again != nil && again.Mark != nil && acts:
		if again.Mark.IsRedone() { // nothing has happened under its new key, and a child begins anew
			if again.Unclear = false; e.Body.Kind() != history.KindTaskScheduled {
				g.fx.again = nil
			}
		}
		return g.holdAs(e, again.Mark, intent.Target)
	case !acts || rewind.IsFurtherTry(e.Body): // its first try was allowed
		return false, nil
	}
	m, err := takeRerun(g, g.a, g.r, rewind.NewStep(rewind.KindOfIntent(intent), intent.Name, intent.Target), e.ID, history.PayloadOf(e.Body))
	if err != nil {
		return false, err
	}
	g.r.claim(&kept{Mark: m})
	g.r.claimCheck(m, e.ID)
	return g.holdAs(e, m, intent.Target)
}

// holdAs holds a decision of the turn back, or gives it its old failure.
func (g *guarded) holdAs(e history.Event, m *rewind.Mark, target history.InstanceID) (done bool, err error) {
	switch {
	case m.KeepsFailure(g.choices):
		g.fail(e.ID, m, oldFailure(m))
		return true, nil
	case g.claims == nil:
		if g.claims = m.Reopen(g.choices); g.claims == nil {
			f := g.staleCall(e)
			if f != nil {
				g.fail(e.ID, m, f)
			}
			return f != nil, nil
		}
	}
	h := holding{Episode: g.r.Episodes, Target: target}
	if !m.Again && target != "" {
		const keys = 256
		h.Bytes = int64(SentBytes(e.Body) + len(e.Extra) + len(g.a.ID) + len(target) + keys)
	}
	return true, g.hold(e.ID, m, h)
}

// Beyond littleHeldBytes of failures in one entry, only briefHeld bytes of a row are in it. The rest is written ahead.
const (
	littleHeldBytes = 1 << 20
	briefHeld       = 256
)

// hold writes the row of a step, with what [Effects].again has for it.
func (g *guarded) hold(id int32, m *rewind.Mark, h holding) error {
	k := kept{Mark: m.Claimed(), Held: &h}
	g.unsentBytes += h.Bytes
	if old := g.fx.again; old != nil {
		h.Again, k.TaskKey, k.Unclear, k.UnclearChild = true, old.TaskKey, old.Unclear, old.UnclearChild
	}
	inline := rows.UnsplitBytes
	if g.fx.heldBytes += m.Failure.Bytes(); g.fx.heldBytes > littleHeldBytes && m.Failure != nil {
		inline = briefHeld
	}
	g.count(m, 1)
	g.claims.Ask(m)
	return keep(g, g.r, heldKey(g.a, heldGroup, id), k, inline)
}

// drop deletes the row of a step.
func (g *guarded) drop(h heldStep) error {
	g.count(h.Mark, -1)
	g.unsentBytes -= h.Held.Bytes
	return deleteKept(g, g.r, heldKey(g.a, heldGroup, h.id))
}

func (g *guarded) count(m *rewind.Mark, n int64) {
	if g.held += n; m.Again {
		g.heldAgain += n
	}
}

// cancelHeld cancels a step if it is held. awaited says that the code waits for the outcome.
func (g *guarded) cancelHeld(id int32, awaited bool) (done bool, err error) {
	if g.held == 0 {
		return false, nil
	}
	k, err := readKept(g, heldKey(g.a, heldGroup, id))
	if k == nil || err != nil {
		return false, err
	}
	h, m := heldStep{id, k}, k.Mark
	var f *history.Failure
	switch isChild := m.Step.Kind == history.StepChild; {
	case m.Step.Kind == history.StepCall && !m.Again: // an entity carries it out even so
		k.Held.Abandoned = true
		return true, keep(g, g.r, heldKey(g.a, heldGroup, id), *k, rows.UnsplitBytes)
	case isChild && k.Held.Again && m.Failure == nil: // it may still run, and must hear of it
		_, err := g.release(h)
		return false, err
	case !awaited:
	case isChild && k.Held.Again:
		g.fail(id, m, m.Failure)
	default:
		f = &history.Failure{Type: history.FailureCanceled, NonRetriable: true, MayHaveActed: k.Unclear,
			Message: fmt.Sprintf("%s %q was canceled", m.Step.Kind, m.Step.Name)}
		if !k.Unclear {
			f = f.AsNotBegun()
		}
		g.fail(id, m, f)
	}
	return true, g.withdraw(h, f)
}

// oldFailure returns what the code gets for a step with [history.KeepFailure].
func oldFailure(m *rewind.Mark) *history.Failure {
	f := &history.Failure{NonRetriable: true, Message: fmt.Sprintf("%q had no result before the rewind, and was not run again", m.Step.Name)}
	if m.Step.Before == history.WasUnknown {
		f.Type, f.MayHaveActed = history.FailureOutcomeUnknown, true
	} else if m.Step.Before == history.WasCanceled || m.Step.Before == history.WasNotAsked {
		f.Type = history.FailureCanceled
		f = f.AsNotBegun()
	}
	return cmp.Or(m.Failure, f)
}

// fail gives the code a failure as the outcome of a step.
func (g *guarded) fail(id int32, m *rewind.Mark, f *history.Failure) {
	outcome := rewind.FailureOf(m.Step.Kind, id, f)
	g.fx.Returned = append(g.fx.Returned, &InboxMessage{Event: arrivedEvent(g.t.Began, outcome), old: true})
}

// decisionOf returns the decision of a held step.
func (g *guarded) decisionOf(h heldStep) (history.Event, error) {
	if decided := g.t.Episode.Decided; h.Held.Episode == g.r.Episodes {
		i, _ := slices.BinarySearchFunc(decided, h.id, func(e history.Event, id int32) int { return cmp.Compare(e.ID, id) })
		return decided[i], nil
	}
	if g.read == nil {
		g.read = heldDecisions[history.Body]{}
	}
	_, err := g.read.read(g, g.a, g.r, h.Held.Episode+1, h.id)
	return g.read[h.id], err
}

// release carries a held step out, and returns about how many bytes that takes.
func (g *guarded) release(h heldStep) (bytes int, err error) {
	e, err := g.decisionOf(h)
	if err == nil {
		err = g.drop(h)
	}
	if err != nil {
		return 0, err
	}
	if f := g.staleCall(e); f != nil {
		if !h.Held.Abandoned {
			g.fail(e.ID, h.Mark, f)
		}
		return f.Bytes(), nil
	}
	fx, declared := g.fx, g.r.ratesInInput()
	if fx.again, h.Reason = nil, g.reason; h.Held.Again {
		fx.again = h.kept
	}
	if fx.resumed = h.Held.Resumed; fx.resumed {
		declared = cmp.Or(declared, e.Time)
		defer func() { fx.resumed = false }()
	}
	switch b := e.Body.(type) {
	case *history.TaskScheduled:
		if h.Held.Limit > 0 {
			b = new(*b)
			b.Options = new(*b.Options)
			b.Options.ScheduleToClose = h.Held.Limit
		}
		return DemandBytes(b) + len(b.Input), scheduleFrom(g, g.a, g.r, e.ID, b, h.Held.Episode, g.t.Began, declared, g.t.Caller, fx)
	case *history.SubOrchestrationInstanceCreated:
		if fx.resumed {
			child := *b
			child.Instance, e.Body = h.Held.Target, &child
			e = withAgeOfRates(e)
		}
		err = startChild(g, g.a, g.r, e, h.Held.Episode, fx)
	default:
		if err = carryOut(g, g.a, g.r, e, g.t, fx); err == nil && h.Held.Abandoned {
			err = removeCall(g, g.a, g.r, e.ID)
		}
	}
	return max(SentBytes(e.Body), len(history.PayloadOf(e.Body))) + len(e.Extra), err
}
