package preview

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
)

// A command decides only once that a step which has succeeded runs again. Commands get repeated: after a timeout, with a
// further decision, or for the runs that were refused. Nothing tells that from a new incident, so the operator must. A run
// remembers the words of its points. The same words need [history.Redo], and that counts once for each reason.

// pointWords returns the beginning of [history.EarlierExecution].Point. child is set if a request means only that run
// below the top one.
func pointWords(g *history.Guard, child history.InstanceID) string {
	if g.From == "" && !hasRedo(g) {
		return ""
	}
	return fmt.Sprintf("%s %q %q", g.Pick, g.From, child)
}

func hasRedo(g *history.Guard) bool {
	return slices.ContainsFunc(g.Decisions, func(d history.Decision) bool { return d.Choice == history.Redo })
}

// wasAtPoint reports whether the run of the request has gone back with these words and this addition, alone or with one
// above it. A continue-as-new or a restart leads to other steps, so the search ends there.
func (s *search) wasAtPoint(addition string) bool {
	wentBack := func(in api.Instance, withParent bool) bool {
		next := in.Execution
		for _, e := range slices.Backward(in.Earlier) {
			if e.ReplacedBy != history.Rewind || e.Next != next {
				continue
			}
			has := func(child history.InstanceID) bool {
				return strings.HasPrefix(e.Point, pointWords(s.guard, child)+addition)
			}
			if next = e.ID; has("") || has(s.line[0].Ref.ID) || withParent && e.Point == "" { // a child gets no words
				return true
			}
		}
		return false
	}
	return wentBack(s.line[0], true) && slices.ContainsFunc(s.line, func(in api.Instance) bool { return wentBack(in, false) })
}

// refuseSecondRedo objects to the steps that the repetition of a request would redo.
func (t *rewoundTree) refuseSecondRedo() {
	unnamed, redoes, again := "", false, t.out.Found.Point != "" && t.wasAtPoint("")
	for i := range t.plan.Steps {
		s := &t.plan.Steps[i]
		if s.Before != history.WasCompleted || s.Fate != history.FateRun || s.Reason == history.ReasonRewound {
			continue
		}
		if redoes = true; t.guard.Has(history.Redo, s.Name) || s.Instance == t.line[0].Ref.ID && t.guard.Has(history.Redo, strconv.Itoa(int(s.Number))) {
			continue
		}
		if unnamed = s.Name; again {
			s.Fate, s.Reason, s.Choices = history.FateDecide, history.ReasonActed, []history.Choice{history.Redo}
		}
	}
	switch reason := fmt.Sprintf(" %.8x", sha256.Sum256([]byte(t.from.Reason))); {
	case unnamed != "" && again:
		t.refuse(fmt.Sprintf("it has gone back to that point before, and %q would act once more; if its result is wrong again, add --redo %s; to give only decisions, leave out --from",
			unnamed, shell.Join([]string{unnamed})), history.ObjectionDecision)
	case unnamed == "" && hasRedo(t.guard):
		if t.out.Found.Point += reason; redoes && t.wasAtPoint(reason) {
			t.refuse("it has gone back to that point with --redo before; if its steps should act once more, give another --reason", history.ObjectionDecision)
		}
	}
}
