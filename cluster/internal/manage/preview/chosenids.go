package preview

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// A run that starts anew under another ID is not the parent of the old run's children. So it cannot replace those whose
// IDs the code has chosen, and would fail halfway. The code may choose other IDs this time, so the operator can overrule that.

// checkChosenIDs looks at the children that start anew, and at those below them. moves is set if the top run gets another ID.
func (t *rewoundTree) checkChosenIDs(ctx context.Context, top api.InstanceRef, moves bool, anew []history.WantedChild) error {
	all, err := t.withDescendants(ctx, top.Hub, anew)
	if err != nil {
		return err
	}
	moved := map[history.InstanceID]bool{top.ID: moves}
	for _, c := range all {
		if moved[c.ID] = partition.LooksLikeChild(c.ID) || moved[c.Parent] && strings.Contains(string(c.ID), string(c.Parent)); moved[c.ID] || !moved[c.Parent] {
			continue
		}
		taken, err := t.isTaken(ctx, api.InstanceRef{Hub: top.Hub, ID: c.ID})
		if taken {
			t.takenID = fmt.Sprintf("%q would start anew under another ID, and could not start %q, because that ID is taken; purge %[2]q first, or go back to a step inside it", c.Parent, c.ID)
			if !t.choice.AllowsRepeats() {
				t.refuse(t.takenID+"; add --allow-repeats only if the code chooses another ID this time", history.ObjectionRepeats)
			}
		}
		if taken || err != nil {
			return err
		}
	}
	return nil
}

func (s *search) isTaken(ctx context.Context, ref api.InstanceRef) (bool, error) {
	_, err := s.from.Status(ctx, api.StatusRequest{Instance: ref})
	if taken := err == nil || errors.Is(err, api.ErrRetired); taken || isGone(err) {
		return taken, nil
	}
	return false, fmt.Errorf("read %q: %w", ref.ID, err)
}

// withDescendants returns children and the runs below them, each after its parent.
func (s *search) withDescendants(ctx context.Context, hub history.TaskHub, children []history.WantedChild) ([]history.WantedChild, error) {
	all := slices.Clone(children)
	for i, events := 0, int64(0); i < min(len(all), maxSearched) && events < maxEvents; i++ {
		f, err := s.from.Forecast(ctx, api.ForecastRequest{Instance: api.InstanceRef{Hub: hub, ID: all[i].ID}, Action: history.Restart, NewID: true, Child: new(all[i])})
		if err != nil && !isGone(err) {
			return nil, fmt.Errorf("read its sub-orchestration %q: %w", all[i].ID, err)
		}
		all, events = append(all, f.Rewind.Children...), events+f.Instance.HistoryEvents
	}
	return all, nil
}
