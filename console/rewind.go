package console

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/bulkrewind"
)

// undoneChoices are the texts for the choices of a rewind.
var undoneChoices = []struct {
	choice       history.Undone
	verb, effect string
}{
	{history.RedoUndone, "Rewind and redo undone steps", "These steps run again, under new keys. A service that goes by the order number ignores them."},
	{history.KeepUndone, "Rewind and keep undone steps", "These steps do not run again. Restore their effects by hand first."},
}

// offerUndone names the choice for undone steps, and offers the others. It returns what the choice does.
func (p *plan) offerUndone(v *visit, chosen history.Undone) (effect string) {
	effect = "Choose below what happens to these steps."
	for _, c := range undoneChoices {
		if c.choice == chosen.Choice() {
			p.Verb, p.Danger, effect = c.verb, true, c.effect
		} else {
			p.Choices = append(p.Choices, link{c.verb, v.With("undone", string(c.choice))})
		}
	}
	return effect
}

// offerRepeats offers to allow repeats, if that overcomes a refusal.
func (p *plan) offerRepeats(ctx context.Context, v *visit, change history.Change) error {
	if p.Danger = p.Danger || change.Undone.AllowsRepeats(); p.Refusal == "" {
		return nil
	}
	change.Undone = change.Undone.AllowRepeats()
	other, err := v.client.Preview(ctx, v.id(), change)
	if err == nil && other.Refusal == "" {
		p.Choices = append(p.Choices, link{"Rewind and allow repeats", v.With("undone", string(change.Undone))})
	}
	return err
}

// maxCheckedRewinds is for how many instances a dialog looks for undone steps.
const maxCheckedRewinds = 1000

// countUndone says how many of the instances of a bulk rewind have undone steps, or steps that might act twice.
func (p *plan) countUndone(ctx context.Context, v *visit, f history.Filter, chosen history.Undone, total int64) error {
	n, err := bulkrewind.Count(ctx, v.client, f, history.Change{Action: history.Rewind, Undone: chosen}, maxCheckedRewinds)
	if chosen.AllowsRepeats() {
		p.Danger, p.Consequences = true, append(p.Consequences, "Repeats are allowed, so a step that has had its effect may have it again.")
	} else if n.NeedRepeats > 0 {
		p.Consequences = append(p.Consequences, fmt.Sprintf("A step might act twice in %s, so these are left out. The rewind of one names the steps.",
			count(n.NeedRepeats, "instance")))
		p.Choices = append(p.Choices, link{"Rewind and allow repeats", v.With("undone", string(chosen.AllowRepeats()))})
	}
	if err != nil || n.Undone == 0 && total <= maxCheckedRewinds {
		return err
	}
	among := "them"
	if total > maxCheckedRewinds {
		among = "the newest " + number(n.Checked)
	}
	p.Consequences = append(p.Consequences, fmt.Sprintf("A saga has undone steps in %s of %s. The rewind is refused for %s of these. %s",
		number(n.Undone), among, number(n.Refused), p.offerUndone(v, chosen)))
	return nil
}
