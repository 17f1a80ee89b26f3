package preview

import (
	"slices"
	"strconv"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// claims reports whether an instance still claims its steps after a rewind, so that another rewind gives it
// decisions. Its status alone tells that only while it holds work back.
func claims(f api.Forecast) bool {
	if p := f.Rewind.Plan; p != nil {
		return p.Stage != history.PlanProposed
	}
	return !f.Instance.Status.Ended() && awaitedOf(f.Instance, history.WaitsForDecision) > 0
}

// ofDecisions returns the preview of a rewind for an instance that [claims].
func ofDecisions(f api.Forecast, g *history.Guard) history.Preview {
	if f.Obstacle != "" {
		if p := f.Rewind.Plan; p != nil && len(p.Objections) == 0 {
			if p.Objections = []history.Objection{history.ObjectionImpossible}; g.With().From != "" { // a leader of release 0.6
				p.Objections[0] = history.ObjectionFrom
			}
		}
		return history.Preview{Refusal: Sentences(f.Obstacle), Plan: f.Rewind.Plan}
	}
	s := consequences{"It was rewound already, and does not go back again. Its code is tried again, and it parks if it still needs a decision."}
	s.ofGuard(g, f.Rewind.Plan)
	if len(s) > 1 {
		s.add("The plan shows the steps before these decisions.")
	}
	if f.Instance.Status == history.Suspended {
		s.add("It is suspended, so nothing runs until it is resumed.")
	}
	return history.Preview{Consequences: s, Plan: f.Rewind.Plan}
}

// choiceEffects have a %s for the step.
var choiceEffects = map[history.Choice]string{
	history.RunAgain:    "%s runs again, even if a later step has replaced it.",
	history.KeepFailure: "%s does not run again. The code gets its old failure.",
	history.KeepResult:  "%s keeps its old result if it has one, even if the code asks with another input.",
	history.Ignore:      "The run goes on whatever becomes of %s. That step acts a second time if its input changes.",
	history.Redo:        "%s runs again with a new idempotency key, although it has succeeded.",
	history.Deliver:     "The code gets %s again, although that may have answered the old result.",
	history.Drop:        "The code does not get %s again. If it needs that message, send it once more, but not with its old message ID.",
}

func (s *consequences) ofGuard(g *history.Guard, p *history.Plan) {
	for _, d := range g.With().Decisions {
		if p != nil && !slices.Contains(p.Unused, d) {
			step := strconv.Quote(d.Step)
			if d.HasNumber() {
				step = "#" + d.Step
			}
			effect := choiceEffects[d.Choice]
			if rewindways.NamesReplies(p, d.Step) {
				effect = "The run goes on whatever the code replies to %s. Its caller does not hear of that."
			}
			if s.add(effect, step); d.Choice == history.Ignore {
				s.add("%s.", rewindways.ReleasedText(p, d.Step))
			}
		}
	}
}
