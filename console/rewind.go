package console

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/history"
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

// maxCheckedRewinds is for how many instances a dialog looks for undone steps.
const maxCheckedRewinds = 1000

// countUndone says how many of the instances of a bulk rewind have undone steps.
func (p *plan) countUndone(ctx context.Context, v *visit, f history.Filter, chosen history.Undone, total int64) error {
	n, err := v.client.CountUndone(ctx, f, chosen, maxCheckedRewinds)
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
