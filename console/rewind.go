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
	if above := rewindways.Above(found); above != nil {
		p.offer("Open the run above", v.Of(above.Instance), rewindways.AboveText(above)+".")
	}
	if len(p.Undone) > 0 {
		if other := p.Undone[0].Instance; other != v.id() && slices.Contains(found.Objections, history.ObjectionKeepOnly) {
			p.offer("Open the run with the saga", v.Of(other), fmt.Sprintf("The saga belongs to “%s”. Wait for its end, and consider rewinding that run instead.", other))
		}
		if choice := change.Undone.Choice(); choice != "" {
			p.Verb, p.Danger = undoneVerb(choice), true
		}
	}
	try := func(c history.Change) (history.Preview, error) { return v.client.Preview(ctx, v.id(), c) }
	ways, err := rewindways.Way{Run: v.id(), Change: change}.Others(p.Preview, try)
	if err != nil {
		p.Problem = sentence("could not check the other choices: " + err.Error())
	}
	for _, w := range ways {
		p.offer(wayButton(change, w.Change), v.withRewind(w.Change), w.Text()+".")
	}
}

// wayButton names what a rewind adds to the given one.
func wayButton(given, c history.Change) string {
	text := "Rewind"
	adds := func(choice history.Choice) bool {
		return slices.ContainsFunc(c.Guard.Decisions, func(d history.Decision) bool { return d.Choice == choice && !given.Guard.Has(choice, d.Step) })
	}
	if adds(history.RunAgain) {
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
	if c.Undone.AllowsRepeats() && !given.Undone.AllowsRepeats() {
		text += " and allow repeats"
	}
	return text
}

func undoneVerb(choice history.Undone) string {
	return fmt.Sprintf("Rewind and %s undone steps", choice)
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
