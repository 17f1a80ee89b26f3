package rewind

import (
	"math"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Mark is what the rule of a rewind needs to know of one step; see [Claims].
type Mark struct {
	Step *history.PlannedStep
	// InForce says that the code must ask for the step again: it may have acted, or it is to stay failed.
	InForce bool
	// Again says that it runs again. Failure is then what the code gets with [history.KeepFailure]; nil: it has none.
	Again   bool
	Failure *history.Failure

	// rewind is the [Claims].rewind whose numbers the mark has. 0: the step has no place in that history.
	rewind uint64
	// after is the first number of the later steps that must be claimed before it runs.
	after int32
	// overtaken is set if a later step may have replaced or undone it; see overtaken.go.
	overtaken bool
	// dormant is set if such a step has failed before the cut. The history does not say whether a timer is its back-off,
	// so the code may ask for it at any time, or never; see [Mark.Reopen].
	dormant bool
	// Unsent is set if it stays failed, and has never begun; see [Decision.MarkUnsent].
	Unsent bool
}

// never is beyond the numbers of all steps.
const never = math.MaxInt32

// MarkField stores a mark that may be nil. Release 0.6 has stored from where on a step might be overtaken, and whether
// one with its name might be.
func MarkField(c *pack.Codec, v **Mark) {
	rows.NestedField(c, *v != nil, pack.Count(10, *v != nil && (*v).Unsent), func() {
		m := rows.OrNew(v)
		rows.ValueField(c, &m.Step)
		c.Bool(&m.InForce)
		c.Bool(&m.Again)
		rows.ValueField(c, &m.Failure)
		pack.Number(c, &m.rewind)
		pack.Number(c, &m.after)
		from, reordered, doubtful := int32(0), false, false
		if m.Again && !m.overtaken {
			from = never
		}
		pack.Number(c, &from)
		c.Bool(&reordered)
		c.Bool(&m.dormant)
		if c.Bool(&doubtful); c.W == nil {
			m.overtaken, m.InForce = m.Again && (from != never || reordered || m.dormant), m.InForce || doubtful
		}
		c.Bool(&m.Unsent)
	}, 10, 11)
}

// NewStep returns the mark of a step for which the code had not asked before the rewind.
func NewStep(kind history.StepKind, name string, target history.InstanceID) *Mark {
	return &Mark{Step: &history.PlannedStep{Number: history.NoID, Kind: kind, Name: name, Target: target, Before: history.WasNotAsked}}
}

// IsNew reports whether the step has not run before the rewind.
func (m *Mark) IsNew() bool { return m.Step.Before == history.WasNotAsked }

// Earlier returns the mark for a later rewind. Nobody knows any more what has followed the step, or what it has
// followed, so it waits for all others, and they for it; but see [Mark.passesEarlier].
func (m Mark) Earlier() *Mark {
	m.Step = new(*m.Step)
	m.Step.After, m.rewind, m.after = nil, 0, 0
	return &m
}

// Claimed returns the mark for the further tries of a step. m may be nil.
func (m *Mark) Claimed() *Mark {
	if m == nil {
		return nil
	}
	claimed := *m
	claimed.InForce = false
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

// KeepsFailure reports whether the operator has chosen not to run the step again, or cannot choose that any more. m may be nil.
func (m *Mark) KeepsFailure(g *history.Guard) bool {
	return m != nil && m.Again && (m.staysUndone() || m.hasFailure() && m.Has(history.KeepFailure, g))
}

// staysUndone reports whether the rewind has kept the undo of the step; see overtaken.go.
func (m *Mark) staysUndone() bool { return m.Step.Reason == history.ReasonStaysUndone }

// hasFailure is false for a step that is redone.
func (m *Mark) hasFailure() bool {
	return m.Step.Before != history.WasUndone && m.Step.Before != history.WasCompleted
}

// CanFail reports whether the code can get a failure instead of the outcome of a step that is held.
func (m *Mark) CanFail() bool {
	return m.hasFailure() && m.Step.Kind != history.StepMessage && (m.Again || m.Step.Kind != history.StepLocal)
}

// passesEarlier reports whether the step runs again without waiting for those that earlier rewinds have left. It has
// succeeded while they were unclaimed, so they come after it, and may need its result.
func (m *Mark) passesEarlier() bool { return m.rewind != 0 && m.Step.Before == history.WasCompleted }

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
	if last := w.steps[i].last(); last.Row < w.Cut {
		return nil, nil
	}
	return w.MarkOf(d), nil
}

// markSteps gives each step its mark. The tries must have been joined and settled.
func (w *Plan) markSteps() {
	undos := w.Past.undosByStep()
	var failed *int32 // the step to which the run goes back
	w.marks = make(map[*Decision]*Mark)
	for _, s := range w.steps {
		last := s.last()
		m := &Mark{Step: new(s.describe()), rewind: w.identity(), after: never, Unsent: last.unsent && last.Settled}
		w.marks[s.first()] = m
		u := undos[last.ID]
		if u != nil && (last.Void || s.completed() || !w.reruns(s)) {
			m.Step.Before, m.Step.Failure = history.WasUndone, ""
		}
		if undo := s[0].Undo; undo != nil && w.forgets(w.Past, undo) {
			m.Step.Reason = history.ReasonUndoForgotten
		}
		if last.Reopened && !last.Void {
			m.Step.Reason = history.ReasonRewound
		}
		if last.Void && u == nil && m.IsForgottenUndo() {
			continue
		}
		if last.IsNew() && w.reruns(s) {
			m.Step.Before, m.Step.Failure = history.WasNotAsked, ""
			continue
		}
		if m.Again = last.Void || (!s.completed() || last.Reopened) && last.IsStep() && !last.Settled; m.Again && !last.Void {
			m.Failure = last.keptFailure()
		} else if last.Void && u != nil { // what has followed its undo may rely on that
			m.after = u.Since
		}
		// With another input, a step that stays failed would be a new one, and act beside its fallback.
		staysFailed := !s.completed() && !m.IsForgottenUndo() && (last.Settled || m.KeepsFailure(w.Guard))
		m.InForce = !last.Void && (s.mayHaveActed() || staysFailed) && w.isLost(s)
		if slices.Contains(s, w.from) {
			failed = new(s.number())
		} else if m.InForce && s.mayHaveActed() && s.first().Row >= w.failedIn {
			m.Step.After = failed
		}
	}
}

// findNews sets [Plan].hasNews and [Plan].wokenIn.
func (w *Plan) findNews() {
	for row := w.Cut; row < int64(len(w.Past.Rows)); row++ {
		if slices.ContainsFunc(w.Past.Rows[row], func(e history.Event) bool { return IsSent(e.Body) }) {
			w.hasNews, w.wokenIn = true, row
		}
	}
	for _, d := range w.Past.Decisions {
		if d.hasExpired() && d.OutcomeRow >= w.Cut && !w.IsResumed(d) {
			w.hasNews, w.wokenIn = true, max(w.wokenIn, d.OutcomeRow)
		}
		w.hasNews = w.hasNews || !d.Void && d.IsWork() && d.EndedIn() >= w.Cut && (d.HasResult() || d.Settled)
	}
	if w.Past.HasUntaken {
		w.hasNews, w.wokenIn = true, int64(len(w.Past.Rows))
	}
}

// IsSent reports whether an event is a message that somebody has sent to the code.
func IsSent(b history.Body) bool {
	return b.Kind() == history.KindEventRaised || b.Kind() == history.KindUpdateRequested
}

// isLost reports whether the code knows nothing of a step's effect until it asks for the step again.
func (w *Plan) isLost(s step) bool {
	if t := s[0].Tries; t != nil && t.Last != nil {
		return t.Result != nil && w.SharesTries(t.Last)
	}
	return s.last().Row >= w.Cut && (s.kind() != history.StepLocal || s[0].Local != nil) &&
		(s.kind() != history.StepCall || s.completed() || s[0].Settled)
}

// Rerun is a step that runs again if the code asks for it, and of which nothing else is kept: it is redone, is the
// failed call of an entity, or is a call or a child that [Plan.MayBeRetried]. It must not be mixed up with a step of its
// name that is in force.
type Rerun struct {
	*Mark
	// Match is 0 if the name is enough to recognize it. Otherwise it is a hash of its input. But the input of one that
	// [Mark.IsRedone] may differ by then, so that has its [PlaceOfRedo] if a step in force may come first.
	Match uint64
	// Decided is set if the code would otherwise get the result of such a step for the old input. Only the code can compare
	// inputs, so it needs a row like a kept step.
	Decided *Decision
}

// PlaceOfRedo stands for the input of a redone step that must keep its number.
func PlaceOfRedo(number int32) uint64 { return ^uint64(number) }

// Reruns returns those of the rewind, in their order. The plan must have been settled.
func (w *Plan) Reruns() (all []Rerun) {
	inForce, first, requests := make(map[string]bool), make(map[string]*Decision), make(map[request]bool)
	for _, m := range w.earlier {
		inForce[m.Step.Name] = inForce[m.Step.Name] || m.InForce && !m.isReply()
	}
	for _, s := range slices.Backward(w.steps) {
		if w.MarkOf(s[0]).InForce {
			inForce[s.name()], first[s.name()], requests[s[0].request()] = true, s.first(), true
		}
	}
	for _, s := range w.steps {
		r, d := Rerun{Mark: w.MarkOf(s[0])}, s[0]
		switch rival := first[s.name()]; {
		case r.IsRedone():
			if rival != nil && (rival.ID < s.number() || rival.Row < s.last().EndedIn()) {
				r.Match = PlaceOfRedo(s.number())
			}
			// A child that is found by its input gets its old ID, and so replaces the old run.
			if inForce[s.name()] && (s.kind() != history.StepChild || requests[d.request()]) {
				r.Decided = d
			}
		case d.Tries == nil && d.IsWork() && w.MayBeRetried(d):
			r.Match = d.request().input
		case !r.Again || d.Row < w.Cut || !d.Void && s.kind() != history.StepCall:
			continue
		case inForce[s.name()] && s.kind() == history.StepActivity:
			r.Decided = d
		case inForce[s.name()]:
			r.Match = d.request().input
		}
		all = append(all, r)
	}
	return all
}
