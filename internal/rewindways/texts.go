package rewindways

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// risks say what to check before repeats are allowed for a step.
var risks = map[history.StepReason]string{
	history.ReasonAtMostOnce: StopLostText + ". Ask the service whether the step has taken effect. Run it again only if it has not",
	history.ReasonUnanswered: "Look at the entity first. Send the call again only if the entity has not run it, and will not",
	history.ReasonActed:      "Steps that may have acted run again with new idempotency keys. Check first that this does no harm",
	history.ReasonTakenID:    "The run that has the ID stands in for the sub-orchestration. Check first that it does the same work, or else purge it",
	history.ReasonChildGone:  "The purged sub-orchestration runs all its steps again. Check first that this does no harm",
}

// repeatsText says what to check before repeats are allowed.
func repeatsText(p *history.Plan) string {
	text := "If you allow repeats, a step that has had its effect may have it again, such as a second payment"
	for _, s := range p.Steps {
		if risk := risks[s.Reason]; !strings.Contains(text, risk) {
			text += ". " + risk
		}
	}
	if p.Uncancels {
		text += ". " + UncancelsText
	}
	return text
}

// StopLostText comes before a look at a step with an unknown outcome.
const StopLostText = "If the step's worker or node was lost, make sure first that this process is stopped: one that only hangs can still act"

// DroppedText says that an ID has dropped events, for which a rewound run may wait for ever.
func DroppedText(hub history.TaskHub, id history.InstanceID) string {
	command := []string{"reprise", "unhandled", "--kind", "event", "--prefix", string(id)}
	if hub != history.DefaultTaskHub {
		command = append(command, "--task-hub", string(hub))
	}
	return fmt.Sprintf("Events for %s were dropped, and no rewind delivers them; to list them, run: %s", id, shell.Join(command))
}

// StepText is [history.PlannedStep.PlanText]. For a parked run, it is known what the code asks for.
func StepText(s history.PlannedStep, parked bool) string {
	if parked && s.Reason == history.ReasonUnclaimed && s.Kind == history.StepReply {
		return "needs your decision: the code has not replied again"
	}
	if parked && s.Reason == history.ReasonUnclaimed {
		return "needs your decision: the code has not asked for it again"
	}
	return s.PlanText()
}

// InputText returns one of the two inputs of a step whose inputs differ. show makes text of a payload.
func InputText(s history.PlannedStep, input history.Payload, show func(history.Payload) string) string {
	switch {
	case s.Excerpt && len(s.Input)+len(s.NewInput) == 0:
		return "(encrypted, and too large to show)"
	case len(input) == 0:
		return "(none)"
	case input.Encrypted():
		return history.EncryptedText
	case s.Excerpt:
		return "…" + show(input) + "…"
	}
	return show(input)
}

func fromText(s history.PlannedStep) string {
	if s.Kind == history.StepWait {
		return fmt.Sprintf("Go back to the expired wait #%d, which gets its whole time again", s.Number)
	}
	if s.Reason == history.ReasonUndoForgotten {
		return fmt.Sprintf("To finish the undo, repair the cause and go back to #%d, %q", s.Number, s.Name)
	}
	return fmt.Sprintf("If the failure of #%d, %q, has led to the error, go back to that step", s.Number, s.Name)
}

// releasedText says what else runs if the steps with the name of this one are ignored.
func releasedText(step history.PlannedStep, p *history.Plan) string {
	var names stepnames.List
	for _, s := range p.Steps {
		if s.Awaits != nil && slices.ContainsFunc(p.Steps, func(o history.PlannedStep) bool {
			return o.Instance == s.Instance && o.Number == *s.Awaits && o.Name == step.Name
		}) {
			names = names.With(s.Name)
		}
	}
	text := "The failed and new steps that wait for it then run"
	if len(names) > 0 {
		text += fmt.Sprintf(": %s", names)
	}
	if step.Kind == history.StepReply {
		return text
	}
	return text + ". If it has replaced one of them, that work is done twice"
}

// aloneText says when a child may be rewound in spite of [history.ObjectionParent].
const aloneText = "Only if nothing replaces this sub-orchestration, rewind it alone. If another step has replaced it, the work is done twice. After a refund, the work is not paid for"

// AboveText advises a look at the result of [Above].
func AboveText(s *history.PlannedStep) string {
	return fmt.Sprintf("It is a part of %s. See first what that has done since, and rewind or decide there if you can", s.Instance)
}

// ChoiceName names a decision, as on a button.
func ChoiceName(c history.Choice) string { return choiceNames[c] }

var choiceNames = map[history.Choice]string{
	history.RunAgain:    "Let it run again",
	history.KeepFailure: "Keep the failure",
	history.KeepResult:  "Keep the result",
	history.Ignore:      "Go on, even if it acts twice",
	history.Redo:        "Redo it",
	history.Deliver:     "Deliver it again",
	history.Drop:        "Drop it",
}

// DecisionText is the text with which a decision is offered for the first step that it names.
func DecisionText(d history.Decision, p *history.Plan) string {
	for _, s := range p.Steps {
		if s.Name == d.Step || fmt.Sprint(s.Number) == d.Step {
			return decisionText(d.Choice, s, p)
		}
	}
	return decisionText(d.Choice, history.PlannedStep{Name: d.Step}, p)
}

// decisionText says what a decision for a step of a plan does, and when to choose it.
func decisionText(c history.Choice, s history.PlannedStep, p *history.Plan) string {
	switch released := releasedText(s, p); {
	case c == history.Redo && s.Kind == history.StepWait:
		return fmt.Sprintf("Start the wait %q from zero. Choose this if it is for a duration. If the code computes it for a time that has passed, it may end at once", s.Name)
	case c == history.KeepResult && s.Kind == history.StepWait:
		return fmt.Sprintf("Keep the wait %q as it is. Choose this only if nobody needs its time to object to the new result", s.Name)
	case c == history.KeepFailure && s.Reason == history.ReasonAtMostOnce:
		return fmt.Sprintf("If %q has taken effect, keep its failure, so that only the other failed steps run again. The code gets its old error, so finish that part by hand", s.Name)
	case c == history.KeepFailure:
		return fmt.Sprintf("Do not run %q again; the code gets its old failure. Choose this if a later step has replaced it, or has refunded earlier work", s.Name)
	case c == history.KeepResult:
		return fmt.Sprintf("Do not run %q again; the code gets its old result, even for another input. Choose this if that result is still right", s.Name)
	case c == history.RunAgain:
		return fmt.Sprintf("Run %q now. Choose this only if no later step depends on its outcome. "+
			"If one has replaced it, the work is done twice. If one was a refund, the work is not paid for", s.Name)
	case c == history.Redo && s.Kind == history.StepChild:
		return fmt.Sprintf("Start %q anew. All its steps act a second time, so if one is a payment, refund the first one yourself", s.Name)
	case c == history.Redo:
		return fmt.Sprintf("Run %q again, with a new idempotency key. Check first that its service acts again: one that goes by the order number does not", s.Name)
	case c == history.Drop:
		return fmt.Sprintf("Drop %q. Choose this if it has answered the old result, like an approval. Its sender must send it again, with another message ID", s.Name)
	case c == history.Deliver && s.Kind == history.StepChild:
		return fmt.Sprintf("Keep %q as it is. Choose this if it had no messages or expired waits, or if they hold whatever the new result is. "+
			"If it still runs, it goes on with its old input", s.Name)
	case c == history.Deliver:
		return fmt.Sprintf("Deliver %q again. Choose this only if it holds whatever the new result is", s.Name)
	case s.Kind == history.StepReply:
		return fmt.Sprintf("Continue whatever the code replies to %q. Its caller does not hear of that, so tell them if the difference matters. %s", s.Name, released)
	case s.Reason == history.ReasonOtherInput:
		return fmt.Sprintf("Run %q a second time, with the new input. If it is a payment, refund the first one yourself. %s", s.Name, released)
	default:
		return fmt.Sprintf("Continue without %q. Its effect is not undone, and it runs again if the code calls it with another input. %s", s.Name, released)
	}
}

// ObjectionText says for people what an objection means, and what to do about it. It names no flag and no button.
func ObjectionText(o history.Objection) string { return cmp.Or(objections[o], string(o)) }

var objections = map[history.Objection]string{
	history.ObjectionRepeats:    "Work may be done twice. Check that before you allow repeats.",
	history.ObjectionUndone:     "The undone steps must be redone or kept.",
	history.ObjectionDecision:   "Steps or messages need your decision.",
	history.ObjectionParent:     "An orchestration above it has used its outcome, or still may. Look at that one first.",
	history.ObjectionFrom:       "It needs a single step to go back to, and decisions that fit.",
	history.ObjectionOverlap:    "Another run of its schedule has not ended. Try again when it has.",
	history.ObjectionDisplaced:  "A newer run has taken its place in its queue.",
	history.ObjectionImpossible: "No choice overcomes that.",
}

// UndoneText says what a choice does to the steps that a saga has undone. It lacks the last full stop.
func UndoneText(u history.Undone) string {
	switch u.Choice() {
	case history.RedoUndone:
		return "The undone steps run again, with new idempotency keys, so a refunded payment is charged again. A service that goes by the order number ignores them"
	case history.KeepUndone:
		return "The undone steps keep their results, and do not run again. Restore their effects by hand first"
	}
	return "Choose whether to redo or to keep these steps"
}

// UncancelsText warns of a rewind whose plan has [history.Plan].Uncancels.
const UncancelsText = "This takes the cancellation back, and the run does the rest of its work. If nobody wants that, finish its cleanup by hand instead"
