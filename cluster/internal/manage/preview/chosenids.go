package preview

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// A redone child with a generated ID gets a new one. It is then not the parent of the old child's children, so it cannot
// replace those whose IDs the code has chosen, and would fail halfway.

// checkChosenIDs objects to such a child. The code may choose another ID this time, so the operator can overrule that.
func (t *rewoundTree) checkChosenIDs(ctx context.Context, hub history.TaskHub) error {
	for _, s := range t.plan.Steps {
		if s.Kind != history.StepChild || !isRedone(s) || !partition.LooksLikeChild(s.Target) || t.choice.AllowsRepeats() {
			continue
		}
		taken, err := t.chosenIDBelow(ctx, hub, history.WantedChild{Parent: s.Instance, ID: s.Target, Name: s.Name})
		if err != nil {
			return err
		}
		if taken != "" {
			t.refuse(fmt.Sprintf("its sub-orchestration %q would start anew under another ID, and could not start %q, because that ID is taken; "+
				"go back to a step inside the sub-orchestration instead, or purge %[2]q first; add --allow-repeats only if the code chooses another ID this time",
				s.Name, taken), history.ObjectionRepeats)
		}
	}
	return nil
}

// chosenIDBelow returns an ID below a child that is in use, and does not change with the ID of that child; or "".
func (t *rewoundTree) chosenIDBelow(ctx context.Context, hub history.TaskHub, child history.WantedChild) (history.InstanceID, error) {
	for todo := []history.WantedChild{child}; len(todo) > 0 && t.events < maxEvents; todo = todo[1:] {
		c := todo[0]
		ref := api.InstanceRef{Hub: hub, ID: c.ID}
		var f api.Forecast
		var err error
		if partition.LooksLikeChild(c.ID) || strings.Contains(string(c.ID), string(c.Parent)) {
			f, err = t.from.Forecast(ctx, api.ForecastRequest{Instance: ref, Action: history.Restart, NewID: true, Child: &c})
		} else if _, err = t.from.Status(ctx, api.StatusRequest{Instance: ref}); err == nil || errors.Is(err, api.ErrRetired) {
			return c.ID, nil
		}
		if err != nil && !isGone(err) {
			return "", fmt.Errorf("read its sub-orchestration %q: %w", c.ID, err)
		}
		t.events, todo = t.events+f.Instance.HistoryEvents, append(todo, f.Rewind.Children...)
	}
	return "", nil
}
