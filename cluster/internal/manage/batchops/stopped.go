package batchops

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/shell"
)

// A part that is canceled or terminated leaves items that have neither succeeded nor failed. If it is stopped alone, its
// batch counts each item as failed that the part has not reported as done. Only the history of the part knows better.

func wasStopped(s history.Status) bool { return s == history.Canceled || s == history.Terminated }

// stoppedAt returns when a batch was asked to end; zero if it was not.
func (r Reader) stoppedAt(ctx context.Context, in api.Instance) (time.Time, error) {
	if !wasStopped(in.Status) {
		return in.CancelRequested, nil
	}
	for req := (api.HistoryRequest{Instance: in.Ref}); ; { // the status of an ended run does not have its cancellation
		page, err := r.Trees.History(ctx, req)
		for _, e := range page.Events {
			if e.Body.Kind() == history.KindExecutionCancelRequested {
				return e.Time, nil
			}
		}
		if req.FromEpisode = page.NextEpisode; err != nil || page.NextEpisode == 0 {
			return in.Completed, err
		}
	}
}

// outlives reports whether a part was stopped alone, and not together with the batch.
func (b batch) outlives(part *api.Instance) bool {
	return b.stoppedAt.IsZero() || part.Completed.Before(b.stoppedAt)
}

// correctCounts moves the items from Failed to Done that a terminated part has done after its last report.
func (r Reader) correctCounts(ctx context.Context, b *batch) error {
	filter := history.Filter{Parent: b.ID, Name: builtin.AllParts, Status: []history.Status{history.Terminated}}
	for cursor, more := "", b.Failed > 0; more; more = cursor != "" {
		page, err := r.Trees.List(ctx, b.run.Ref.Hub, filter, cursor)
		if err != nil {
			return fmt.Errorf("list the parts of the batch %q: %w", b.ID, err)
		}
		for _, part := range page.Instances {
			isAwaited := func(c history.Cause) bool { return c.Target == string(part.Ref.ID) }
			if !b.outlives(part) || slices.ContainsFunc(b.run.Causes, isAwaited) {
				continue
			}
			t, err := r.readTries(ctx, part.Ref)
			if family.UnlessGone(err) != nil {
				return fmt.Errorf("read the part %q: %w", part.Ref.ID, err)
			}
			done := min(int64(t.untold), b.Failed)
			b.Done, b.Failed = b.Done+done, b.Failed-done
		}
		cursor = page.Cursor
	}
	return nil
}

// leftBy returns the items that a stopped part has not done. Those that have not begun are among them only if it was
// stopped alone: otherwise they are like the rest of the list.
func (r Reader) leftBy(ctx context.Context, part *api.Instance, alone bool) ([]*item, error) {
	t, err := r.readTries(ctx, part.Ref)
	if err != nil {
		return nil, err
	}
	how := strings.ToLower(part.Status.String())
	notBegun := (&history.Failure{Message: how + " before it began"}).AsNotBegun()
	interrupted := &history.Failure{Type: history.FailureOutcomeUnknown, Message: how + " while it ran; it may have had its effect"}
	all := t.unfinished()
	for _, it := range all {
		switch {
		case it.canceled && it.Failure.NotBegun():
			it.Failure = notBegun
		case it.Failure == nil || it.canceled && !isAnswer(it.Failure):
			it.Failure, it.Time = interrupted, part.Completed.UTC()
		}
	}
	if !alone {
		return slices.DeleteFunc(all, func(it *item) bool { return it.Failure == notBegun }), nil
	}
	if t.reported { // a part reports only after it has begun or given back all its items
		return all, nil
	}
	in, err := r.Trees.Status(ctx, api.StatusRequest{Instance: part.Ref, Payloads: true})
	name, items := keptBy(in)
	for i := t.begun; i < len(items); i++ {
		left := api.FailedItem{Part: part.Ref.ID, Task: history.NoID, Name: name, Input: api.Value(items[i]), Failure: notBegun, Time: part.Completed.UTC()}
		all = append(all, &item{FailedItem: left, first: math.MaxInt32 - int32(len(items)-i)})
	}
	return all, err
}

// isAnswer reports whether a canceled item has failed with one of the user's codes.
func isAnswer(f *history.Failure) bool {
	return f.Code != "" && !strings.HasPrefix(f.Code, "context.") && !strings.HasPrefix(f.Code, "reprise.")
}

// keptBy returns the items in the input of a part, without those that its outcome gives back. An encrypted input has none.
func keptBy(part api.Instance) (step string, items []json.RawMessage) {
	var input struct {
		Step  struct{ Name string }
		Items []json.RawMessage
	}
	if json.Unmarshal(part.Input, &input) != nil {
		return "", nil
	}
	for f := range part.Failure.All() {
		var outcome struct{ Report struct{ Kept int } }
		if json.Unmarshal(f.Data, &outcome) == nil && outcome.Report.Kept > 0 {
			input.Items = input.Items[:min(outcome.Report.Kept, len(input.Items))]
		}
	}
	return input.Step.Name, input.Items
}

// stoppedNote says why a retry leaves a stopped batch alone, and which rewind continues it.
func (r Reader) stoppedNote(ctx context.Context, b batch) (string, error) {
	top := b.run
	for range history.MaxDepth {
		if top.Parent == nil || top.Parent.Instance.IsEntity() || builtin.IsPart(top.Parent.Name) {
			break
		}
		parent, err := r.Trees.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: top.Ref.Hub, ID: top.Parent.Instance}})
		if family.UnlessGone(err) != nil {
			return "", err
		}
		if err != nil || parent.Status != history.Failed && !wasStopped(parent.Status) {
			break
		}
		top = parent
	}
	return fmt.Sprintf(`The batch %q was %s, so a retry does not run its items. To continue it, use "%s". The interrupted items then run again.`,
		b.Title(), strings.ToLower(b.Status.String()), shell.Join([]string{"reprise", "rewind", string(top.Ref.ID), "--allow-repeats"})), nil
}
