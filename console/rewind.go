package console

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// rewindView is what the dialog of a rewind has besides the parts of all dialogs.
type rewindView struct {
	Table   *planTable // nil: the preview has no plan
	Decided []decided
	Options []option
	Reasons []string // for the refusal of a job
}

// askPoint is the parameter with which a dialog first asks for the step.
const askPoint = "ask-from"

// readRewind gives a change the choices in the URL, or lets the dialog ask for its point.
func (p *plan) readRewind(v *visit, change *history.Change) {
	change.Undone, change.Guard = history.Undone(v.Get("undone")), v.rewindGuard()
	risky := []history.Choice{history.RunAgain, history.Ignore, history.Redo, history.Deliver}
	p.Danger = p.Danger || change.Undone.AllowsRepeats() || change.HasPoint() ||
		slices.ContainsFunc(change.Guard.Decisions, func(d history.Decision) bool { return slices.Contains(risky, d.Choice) })
	if v.query.Has(askPoint) && !change.HasPoint() {
		p.askForPoint(v)
	}
}

func (p *plan) askForPoint(v *visit) {
	p.Asks, p.Fields = true, []field{{"from", "Name of the step that runs again", "card.charge"}}
	if release := v.Get("release"); release != "" {
		p.Choices = []link{{fmt.Sprintf("From the first step that release %s has run", release), v.withPoint(release, history.PickRelease)}}
	}
}

// offerPoints offers what overcomes the objections to the point of a change.
func (p *plan) offerPoints(v *visit, change history.Change, objections []history.Objection) {
	g := change.Guard
	if slices.Contains(objections, history.ObjectionFrom) && change.HasPoint() && g.Pick == "" {
		for _, pick := range []history.Pick{history.PickFirst, history.PickLast} {
			p.offer(fmt.Sprintf("From the %s call", pick), v.withPoint(g.From, pick), fmt.Sprintf("Go back to the %s step that is called “%s”.", pick, g.From))
		}
	}
}

// showRewind completes the dialog for one instance from its preview.
func (p *plan) showRewind(ctx context.Context, v *visit, change history.Change) {
	found := cmp.Or(p.Plan, &history.Plan{Stage: history.PlanProposed}) // a refusal may have none
	p.Refusal, p.Rewind.Decided = cmp.Or(p.ShortRefusal, p.Refusal), v.decided(found.Unused)
	if p.Plan != nil {
		p.Rewind.Table = tableOf(v, found)
	}
	if found.Stage != history.PlanProposed {
		p.Seen += fingerprint(p.Rewind.Table)
		p.askForDecision()
		return
	}
	if found.Point != history.PointMissing {
		p.offerPoints(v, change, found.Objections)
	}
	if above := rewindways.Above(found); above != nil {
		p.offer("Open the run above", v.Of(above.Instance), rewindways.AboveText(above)+".")
	}
	if change.Undone.Choice() != "" && len(p.Undone) > 0 {
		p.Verb, p.Danger = undoneVerb(change), true
	}
	try := func(c history.Change) (history.Preview, error) { return v.client.Preview(ctx, v.id(), c) }
	ways, err := rewindways.Way{Run: v.id(), Change: change}.Others(p.Preview, try)
	if err != nil {
		p.Problem = sentence("could not check the other choices: " + err.Error())
	}
	for _, w := range ways {
		if w.Plan == nil && w.Change.Undone == change.Undone && w.Change.Guard.WithParents == change.Guard.WithParents { // it only adds a decision, which the table offers
			continue
		}
		p.offer(wayButton(change, w.Change), v.withRewind(w.Change), w.Text()+".")
	}
}

// wayButton names what a rewind adds to the given one.
func wayButton(given, c history.Change) string {
	text := verb(given.Action)
	adds := func(choice history.Choice) bool {
		return slices.ContainsFunc(c.Guard.Decisions, func(d history.Decision) bool { return d.Choice == choice && !given.Guard.Has(choice, d.Step) })
	}
	if c.Guard.WithParents && !given.Guard.WithParents {
		text += " with the runs above"
		if all := c.Guard.Decisions; len(all) > len(given.Guard.Decisions) { // there is such a way for each decision
			last := all[len(all)-1]
			return fmt.Sprintf("%s; “%s”: %s", text, last.Step, choiceButtons[last.Choice])
		}
	} else if adds(history.RunAgain) {
		text += " it alone"
	}
	if c.Guard.From != given.Guard.From {
		text += " from step " + c.Guard.From
	}
	if c.Undone.Choice() != given.Undone.Choice() {
		text += fmt.Sprintf(" and %s undone steps", c.Undone.Choice())
	}
	if adds(history.KeepFailure) {
		text += " and keep the failure"
	}
	if adds(history.Redo) {
		text += fmt.Sprintf(", also “%s”", c.Guard.Decisions[len(c.Guard.Decisions)-1].Step)
	}
	if c.Undone.AllowsRepeats() && !given.Undone.AllowsRepeats() {
		text += " and allow repeats"
	}
	return text
}

func undoneVerb(c history.Change) string {
	return fmt.Sprintf("%s and %s undone steps", verb(c.Action), c.Undone.Choice())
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
	p.Rewind.Options = append(p.Rewind.Options, option{link{button, url}, effect})
}
