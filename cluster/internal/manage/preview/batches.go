package preview

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batches"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/shell"
)

// BatchRefusal says why a change would break a batch apart, or "". Its code alone knows which items must run again.
func BatchRefusal(c history.Change, in api.Instance) string {
	anew := c.Action == history.Restart || c.Action == history.Fork
	switch g := c.Guard.With(); {
	case builtin.IsPart(in.Name) && in.Parent != nil && (anew || c.Action == history.Rewind):
		return fmt.Sprintf("it is a part of the batch %q, and cannot run again alone; %s", in.Parent.Instance, retryAdvice(in.Parent.Instance))
	case builtin.IsBatch(in.Name) && anew:
		return fmt.Sprintf("it is a batch; to run all its items again, %s the run that has started it; %s", c.Action, retryAdvice(in.Ref.ID))
	case builtin.IsBatch(in.Name) && c.Action == history.Rewind && (g.From != "" || g.WithParents):
		return "it is a batch, which has no steps to go back to; " + retryAdvice(in.Ref.ID)
	}
	return ""
}

func retryAdvice(batch history.InstanceID) string {
	return "to run the failed items again, use: " + shell.Join([]string{"reprise", "batch", "retry", string(batch)})
}

// batchRefusal is [BatchRefusal] for the run of a request. The way to its parents must not lead through a batch, either.
func (s *search) batchRefusal() string {
	isPart := func(in api.Instance) bool { return builtin.IsPart(in.Name) && in.Parent != nil }
	if i := slices.IndexFunc(s.line, isPart); i > 0 && s.guard.WithParents {
		batch := s.line[i].Parent.Instance
		return fmt.Sprintf("it belongs to an item of the batch %q, which does not go back with it; %s", batch, retryAdvice(batch))
	}
	return BatchRefusal(history.Change{Action: history.Rewind, Guard: s.guard}, s.line[0])
}

// isFailedBatch reports whether the rewind of a run leaves it to its code what runs again.
func isFailedBatch(in api.Instance) bool {
	return builtin.IsBatch(in.Name) && in.Status == history.Failed
}

func (t *rewoundTree) describeBatch(ctx context.Context, ref api.InstanceRef) (history.BatchStatus, error) {
	in, err := t.from.Status(ctx, api.StatusRequest{Instance: ref, Payloads: true})
	if err != nil {
		return history.BatchStatus{}, fmt.Errorf("read the batch %q: %w", ref.ID, err)
	}
	return batches.Describe(ref.ID, in.Execution, in.Status, in.CustomStatus, time.Time{})
}

// guardBatch is [rewoundTree.guardAlone] for a failed batch. No later step replaces its items, so it may go back alone.
// But if its run has not simply gone on, a saga may have undone what the items rely on.
func (t *rewoundTree) guardBatch(ctx context.Context, in api.Instance) error {
	if t.choice.Choice() == history.KeepUndone || in.Parent == nil {
		return nil
	}
	b, err := t.describeBatch(ctx, in.Ref)
	if err != nil {
		return err
	}
	parent, err := t.from.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: in.Ref.Hub, ID: in.Parent.Instance}})
	if err != nil && !errors.Is(err, api.ErrNotFound) {
		return fmt.Errorf("read its parent %q: %w", in.Parent.Instance, err)
	}
	if wentOn := b.Tolerated() && !api.RewoundWithParent(parent.Status); !wentOn {
		t.guardSagaAbove(ctx, in)
	}
	return nil
}

// ofBatches says what the batches do that are rewound.
func (s *consequences) ofBatches(all []history.BatchStatus, choice history.Undone) {
	for _, b := range all {
		if b.Failed > 0 {
			s.add("The batch %q runs its failed items again: %d of %d. They keep their idempotency keys, and items that are done do not run again.", b.Title(), b.Failed, b.Listed)
		}
		s.addIf(!b.AllListed || b.Ended() < b.Listed, "The batch %q goes on with the rest of its list.", b.Title())
	}
	s.addIf(len(all) > 0 && choice == "", "An item stays failed if it may act twice, or if a saga has undone its steps, unless you allow that.")
}
