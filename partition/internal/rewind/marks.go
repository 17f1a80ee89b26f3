package rewind

import (
	"maps"
	"math"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Mark is what the rule of a rewind needs to know of one step; see [Claims].
type Mark struct {
	Step *history.PlannedStep
	// InForce says that the step may have acted, and that the code must ask for it again.
	InForce bool
	// Again says that it runs again. Failure is then what the code gets with [history.KeepFailure]; nil: it has none.
	Again   bool
	Failure *history.Failure

	// rewind is the [Claims].rewind whose numbers the mark has. 0: the step has no place in that history.
	rewind uint64
	// The steps from the number after on may have replaced this one. Those from woken on may have done so
	// although it was still open.
	after, woken int32
	// reordered is set if a timer or a message has followed its outcome. Now it comes first.
	reordered bool
	// dormant is set for an overtaken step that has failed before the cut. The history does not say whether a timer is
	// its back-off, so the code may ask for it at any time, or never; see [Mark.Reopen]. The same holds if the rewind
	// repeats a wait.
	dormant bool
	// doubtful is set for a step behind the cut that the code may have replaced, until it asks for it with the old input.
	doubtful bool
}

// never is beyond the numbers of all steps.
const never = math.MaxInt32

// MarkField stores a mark that may be nil.
func MarkField(c *pack.Codec, v **Mark) {
	rows.NestedField(c, *v != nil, 10, func() {
		m := rows.OrNew(v)
		rows.ValueField(c, &m.Step)
		c.Bool(&m.InForce)
		c.Bool(&m.Again)
		rows.ValueField(c, &m.Failure)
		pack.Number(c, &m.rewind)
		pack.Number(c, &m.after)
		pack.Number(c, &m.woken)
		c.Bool(&m.reordered)
		c.Bool(&m.dormant)
		c.Bool(&m.doubtful)
	})
}

// NewStep returns the mark of a step for which the code had not asked before the rewind.
func NewStep(kind history.StepKind, name string, target history.InstanceID) *Mark {
	return &Mark{Step: &history.PlannedStep{Number: history.NoID, Kind: kind, Name: name, Target: target, Before: history.WasNotAsked}}
}

// Earlier returns the mark for a later rewind. Nobody knows any more what has followed the step, or what it has
// followed, so it waits for all others, and all others wait for it.
func (m Mark) Earlier() *Mark {
	m.Step = new(*m.Step)
	m.Step.After, m.rewind, m.after, m.woken, m.reordered = nil, 0, 0, never, false
	return &m
}

// Claimed returns the mark for the further tries of a step. m may be nil.
func (m *Mark) Claimed() *Mark {
	if m == nil {
		return nil
	}
	claimed := *m
	claimed.InForce, claimed.doubtful = false, false
	return &claimed
}

// Has reports whether the operator has made a choice for the step.
func (m *Mark) Has(c history.Choice, g *history.Guard) bool {
	if m.rewind == 0 && c != history.KeepFailure { // its number may be that of another step, too
		return g.Has(c, m.Step.Name)
	}
	return g.Chooses(c, m.Step.Number, m.Step.Name)
}

// IsForgottenUndo reports whether the step belongs to an undo that began behind the cut.
func (m *Mark) IsForgottenUndo() bool { return m.Step.Reason == history.ReasonUndoForgotten }

// IsDormant reports whether the step is from before the cut, and the code can at most retry it.
func (m *Mark) IsDormant() bool { return m.dormant }

// KeepsFailure reports whether the operator has chosen not to run the step again. m may be nil.
func (m *Mark) KeepsFailure(g *history.Guard) bool {
	return m != nil && m.Again && m.Step.Before != history.WasUndone && m.Has(history.KeepFailure, g)
}

// MarkOf returns the mark of the step to which a decision belongs.
func (w *Plan) MarkOf(d *Decision) *Mark { return w.marks[d.firstTry()] }

// Unsettled returns the mark of a step that may have acted, and whose outcome the code forgets in the rewind; or
// nil. awaited is the try for which the code waits at the cut; nil: it must ask for the step again.
func (w *Plan) Unsettled(d *Decision) (m *Mark, awaited *Decision) {
	i := slices.IndexFunc(w.steps, func(s step) bool { return s.first() == d.firstTry() })
	if i < 0 || !w.steps[i].mayHaveActed() {
		return nil, nil
	}
	for _, try := range w.steps[i] {
		if try.IsWork() && try.IsOpen(w.Cut) && !try.WasAskedToEnd(w.Cut) {
			return w.MarkOf(d), try
		}
	}
	if last := w.steps[i].last(); last.Row < w.Cut || last.Skipped {
		return nil, nil
	}
	return w.MarkOf(d), nil
}

// markSteps gives each step its mark. The tries must have been joined and settled.
func (w *Plan) markSteps() {
	p := w.Past
	chains := w.chains()
	order, undos, ending := p.order(chains), p.undosByStep(), w.ending()
	var failed *int32        // the step to which the run goes back
	keptUndo := int32(never) // the first undo so far that the history loses only because an earlier step is redone
	w.marks = make(map[*Decision]*Mark)
	for i, s := range w.steps {
		last := s.last()
		m := &Mark{Step: new(s.describe()), rewind: w.identity(), woken: never}
		w.marks[s.first()] = m
		u := undos[last.ID]
		if u != nil && (last.Void || s.completed() || !w.reruns(s)) {
			m.Step.Before, m.Step.Failure = history.WasUndone, ""
		}
		if undo := s[0].Undo; undo != nil && w.forgets(p, undo) {
			m.Step.Reason = history.ReasonUndoForgotten
		} else if undo != nil && p.RowOf(undo.Since) >= w.Cut && s.mayHaveActed() {
			keptUndo = min(keptUndo, s.number())
		}
		if last.Skipped || last.Void && u == nil {
			continue
		}
		m.InForce = !last.Void && s.mayHaveActed() && w.isLost(s)
		if slices.Contains(s, w.from) {
			failed = new(s.number())
		} else if m.InForce && s.first().Row >= w.failedIn {
			m.Step.After = failed
		}
		askedAnew := last.IsWork() && s.first().Row >= w.Cut && !s.completed()
		if m.Again = last.Void || !s.completed() && last.IsStep() && !last.Settled; !m.Again {
			m.doubtful = askedAnew
			continue
		}
		// Whatever has followed the first failure may be the answer to any failure.
		end := s.endedIn()
		if m.after, m.Failure = order.first[min(end, w.failedIn)], last.keptFailure(); last.Void && s.completed() {
			m.after = u.Since
		} else if last.Void { // its outcome was unknown, so the code may have replaced it long before the undo
			m.after, m.Failure = min(m.after, u.Since), nil
		} else if undo := s[0].Undo; undo != nil && !m.IsForgottenUndo() { // its saga goes on with the other undos in any case
			by := p.undoing[undo.Since].By
			m.after = max(m.after, by[len(by)-1].ID+1)
		} else { // code that does not claim that undo relies on its step
			m.after = min(m.after, keptUndo)
		}
		passed := !ending.wanted(s) // the code may have gone past it, whatever has woken it
		if m.Step.Kind == history.StepLocal && (!passed || !slices.ContainsFunc(s, (*Decision).backsOffAtCut)) && !(w.reruns(s) && s.surrounds(w.steps[i+1:])) {
			continue // nothing else happens while it runs
		}
		next := s.first().Row + 1
		if last.backsOffAtCut() {
			next = chains.firstTry(s).Row + 1
		}
		switch {
		case last.Void && s.completed(): // what came while it ran has not replaced it
			m.woken = order.wokenFrom(end)
		case passed:
			m.woken = min(order.first[next], chains.beginsFrom(order.first[chains.firstTry(s).Row+1]))
		default:
			m.woken = min(order.wokenFrom(next), chains.beginsFrom(order.wokenBeside(chains.firstTry(s))))
		}
		if !s.completed() && (s[0].Undo == nil || m.IsForgottenUndo()) { // a redo may put the cut before its fallback
			m.after = min(m.after, m.woken)
		}
		wokenLater := order.wokenFrom(max(end, w.Cut)) != never
		m.reordered = (last.Void || last.Failed()) && wokenLater
		if wokenLater && !s.completed() { // that comes first now, and may lead to the steps that have answered the failure
			m.woken = min(m.woken, max(order.first[end], s.number()+1))
		}
		m.doubtful = askedAnew && m.woken != never
		backsOffAnew := w.WaitsAgain != nil && s.first().Row < w.Cut && !slices.ContainsFunc(s, w.IsResumed)
		m.dormant = (backsOffAnew || !w.reruns(s)) && m.woken <= chains.lastBesides(s)
	}
}

// isLost reports whether the code knows nothing of a step's effect until it asks for the step again.
func (w *Plan) isLost(s step) bool {
	if t := s[0].Tries; t != nil && t.Last != nil {
		return t.Result != nil && w.SharesTries(t.Last)
	}
	return s.last().Row >= w.Cut && (s.kind() != history.StepLocal || s[0].Local != nil) &&
		(s.kind() != history.StepCall || s.completed() || s[0].Settled)
}

// order says which decisions have followed an episode.
type order struct {
	first []int32 // by episode: the lowest ID that it or a later one could give
	wakes []int64 // the episodes with a timer or a message, except timers that only led to a retry of an activity
	// quietUntil has, by the first try of a chain, the episode up to which only its own back-offs have woken the code.
	// Each may be a sleep of the code, so it counts for all other steps.
	quietUntil map[*Decision]int64
}

func (p *Past) order(c chains) (o order) {
	next := int32(0)
	o.quietUntil = make(map[*Decision]int64)
	for row, events := range p.Rows {
		o.first = append(o.first, next)
		timers, messages := 0, 0
		var retried *Decision
		for _, e := range events {
			switch b := e.Body.(type) {
			case *history.EventRaised, *history.UpdateRequested:
				messages++
			case *history.TimerFired:
				if d := p.Decisions[b.TimerID]; d != nil && d.hasExpired() {
					timers++
				}
			}
			if next = max(next, e.ID+1); IsFurtherTry(e.Body) {
				timers--
			} else if first := c.first[p.Decisions[e.ID]]; first != nil {
				retried = first
			}
		}
		if timers == 1 && messages == 0 && retried != nil && o.wokenBeside(retried) == never {
			o.quietUntil[retried] = int64(row)
		}
		if timers > 0 || messages > 0 {
			o.wakes = append(o.wakes, int64(row))
		}
	}
	o.first = append(o.first, next) // a late outcome has the episode behind the last
	if p.wakesAfterEnd() {
		o.wakes = append(o.wakes, int64(len(p.Rows)))
	}
	return o
}

// wakesAfterEnd reports whether a timer or a message has come too late for the history. The code gets it after a rewind.
func (p *Past) wakesAfterEnd() bool {
	for _, d := range p.Decisions {
		if d.hasExpired() && d.OutcomeRow == int64(len(p.Rows)) {
			return true
		}
	}
	return p.HasUntaken
}

// wokenFrom returns the first ID after the first timer or message from an episode on.
func (o order) wokenFrom(row int64) int32 {
	if i, _ := slices.BinarySearch(o.wakes, row); i < len(o.wakes) {
		return o.first[o.wakes[i]]
	}
	return never
}

// wokenBeside is [order.wokenFrom] for the time since the first try of a chain, without the back-offs of that chain.
func (o order) wokenBeside(first *Decision) int32 {
	return o.wokenFrom(max(first.Row, o.quietUntil[first]) + 1)
}

// Rerun is a step that runs again if the code asks for it, and of which nothing else is kept: it is redone, is the
// failed call of an entity, or is a call or a child that [Plan.MayBeRetried].
type Rerun struct {
	*Mark
	// Input is a hash of it. It is 0 if the name is enough, because no step in force has that name.
	Input uint64
	// Activity is the first try of a redone activity whose input matters. Only the code can compare that, so it needs a
	// row like a kept step.
	Activity *Decision
}

// Reruns returns those of the rewind, in their order.
func (w *Plan) Reruns() (all []Rerun) {
	inForce := make(map[string]bool)
	for _, m := range slices.AppendSeq(slices.Clone(w.earlier), maps.Values(w.marks)) {
		inForce[m.Step.Name] = inForce[m.Step.Name] || m.InForce && !m.isReply()
	}
	for _, s := range w.steps {
		m, d := w.marks[s.first()], s[0]
		retried := d.Tries == nil && d.IsWork() && w.MayBeRetried(d)
		if retried || m.Again && d.Row >= w.Cut && (d.Void || m.Step.Kind == history.StepCall) {
			if all = append(all, Rerun{Mark: m}); retried || inForce[m.Step.Name] {
				all[len(all)-1].Input = d.request().input
			}
			if d.Void && d.Row >= w.Cut && m.Step.Kind == history.StepActivity && inForce[m.Step.Name] {
				all[len(all)-1].Activity = d
			}
		}
	}
	return all
}
