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
	Table   *planTable // nil: the preview has no plan
	Decided []decided
	Options []option
}

// showRewind completes the dialog for one instance from its preview.
func (p *plan) showRewind(v *visit, change history.Change) {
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
	above := rewindways.Above(found)
	if above != nil {
		p.offer("Open the run above", v.Of(above.Instance), rewindways.AboveText(above)+".")
	}
	if len(p.Undone) > 0 {
		keepOnly := slices.Contains(found.Objections, history.ObjectionKeepOnly)
		if other := p.Undone[0].Instance; keepOnly && other != v.id() {
			p.offer("Open the run with the saga", v.Of(other), fmt.Sprintf("The saga belongs to “%s”. Wait for its end, and consider rewinding that run instead.", other))
		}
		p.offerUndone(v, change.Undone, !keepOnly)
	}
	if slices.ContainsFunc(found.Objections, history.Objection.Overrulable) {
		p.offerRepeats(v, change.Undone)
	}
	if above != nil {
		alone := change.Guard.With(history.Decision{Choice: history.RunAgain, Step: above.Name})
		p.offer("Rewind it alone", v.withDecisions(alone.Decisions), rewindways.AloneText+".")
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
	p.Rewind.Options = append(p.Rewind.Options, option{link{button, url}, effect})
}

func (p *plan) offerRepeats(v *visit, chosen history.Undone) {
	p.offer("Rewind and allow repeats", v.With("undone", string(chosen.AllowRepeats())), "A step that has had its effect may have it again, such as a second payment.")
}

// offerUndone names the choice for undone steps, and offers the others.
func (p *plan) offerUndone(v *visit, chosen history.Undone, mayRedo bool) {
	for _, choice := range []history.Undone{history.RedoUndone, history.KeepUndone} {
		if verb := fmt.Sprintf("Rewind and %s undone steps", choice); choice == chosen.Choice() {
			p.Verb, p.Danger = verb, true
		} else if mayRedo || choice != history.RedoUndone {
			p.offer(verb, v.With("undone", string(choice)), rewindways.UndoneText(choice))
		}
	}
}
