package console

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// rewindView is what the dialog of a rewind has besides the parts of all dialogs.
type rewindView struct {
	Table   *planTable
	Decided []decided
	Options []option
	Reasons []string // for the refusal of a job
}

// With these parameters, a dialog first asks for the step, or for the reason.
const askPoint, askReason = "ask-from", "ask-reason"

// readRewind gives a change the choices in the URL, or lets the dialog ask for its point.
func (p *plan) readRewind(v *visit, change *history.Change) {
	change.Undone, change.Guard = history.Undone(v.Get("undone")), v.rewindGuard()
	risky := []history.Choice{history.RunAgain, history.Ignore, history.Redo, history.Deliver}
	p.Danger = p.Danger || change.Undone.AllowsRepeats() || change.HasPoint() ||
		slices.ContainsFunc(change.Guard.Decisions, func(d history.Decision) bool { return slices.Contains(risky, d.Choice) })
	if v.query.Has(askPoint) && !change.HasPoint() {
		p.askForPoint(v)
	}
	p.Asks = p.Asks || v.query.Has(askReason) && change.Reason == ""
}

func (p *plan) askForPoint(v *visit) {
	p.Asks, p.Fields = true, []field{{"from", "Name of the step that runs again", "card.charge"}}
	if release := v.Get("release"); release != "" {
		p.Choices = []link{{fmt.Sprintf("From the first step that release %s has run", release), v.withPoint(release, history.PickRelease)}}
	}
}

// showRewind completes the dialog for one instance from its preview.
func (p *plan) showRewind(v *visit, change history.Change) {
	found := cmp.Or(p.Plan, &history.Plan{Stage: history.PlanProposed}) // a refusal may have none
	p.Refusal = cmp.Or(p.ShortRefusal, p.Refusal)
	if above := rewindways.Above(v.id(), found); above != nil {
		p.offer("Open the run above", v.Of(above.Instance), rewindways.AboveText(above))
	}
	if p.showPlan(v, change, found); found.Stage != history.PlanProposed {
		p.Seen += fingerprint(p.Rewind.Table)
		p.askForDecision()
	}
}

// showPlan shows the plan of one instance, or the sum of many, with the ways from there.
func (p *plan) showPlan(v *visit, change history.Change, found *history.Plan) {
	p.Rewind.Table, p.Rewind.Decided = tableOf(v, found), v.decided(found.Unused)
	for _, w := range rewindways.Ways(change, v.id(), found) {
		p.offer(verb(change.Action)+" "+w.Name, v.withRewind(w.Change), w.Text)
	}
	redoes := slices.ContainsFunc(change.Guard.Decisions, func(d history.Decision) bool { return d.Choice == history.Redo })
	if redoes && change.Action == history.Rewind && found.Has(history.ObjectionDecision) {
		p.offer("Give another reason", v.With(askReason, "yes", "reason", ""), "A decision to redo a step counts once for each reason")
	}
	if choice := change.Undone.Choice(); choice != "" {
		p.Verb, p.Danger = fmt.Sprintf("%s and %s undone steps", verb(change.Action), choice), true
	}
}

// fingerprint changes if a run parks at other steps or inputs than those about which a person has decided.
func fingerprint(t *planTable) string {
	var seen []byte
	for _, r := range t.Rows {
		seen = fmt.Appendf(seen, "%d %q %q %q\n", r.Number, r.Name, r.NewTarget, payload(r.NewInput))
	}
	return fmt.Sprintf("/%x", sha256.Sum256(seen))
}

// askForDecision makes this the dialog for runs that were rewound already.
func (p *plan) askForDecision() {
	if p.Verb = "Decide"; len(p.Rewind.Decided) == 0 {
		p.Refusal = "Choose a decision at one of the steps. It applies to all steps with that name."
	}
}

func (p *plan) offer(button, url, effect string) {
	p.Rewind.Options = append(p.Rewind.Options, option{link{button, url}, effect + "."})
}
