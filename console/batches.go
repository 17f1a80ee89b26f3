package console

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batches"
)

const retryBatchAction = "retry-batch"

// batchesPane shows how far the batches of a run are, and a page of their failed items.
type batchesPane struct {
	api.Batches
	Items api.FailedItems
	// Failed and Retrying count the items of all batches. Failed has those that are set aside, too.
	// ShowsRetrying says which of them Items has.
	Failed, Retrying int64
	ShowsRetrying    bool
	MayRetry         bool
	// Err is why something is missing. Batches lie in other partitions, and must not take the page of their run away.
	Err error
}

const (
	shownItems    = 10
	batchPatience = 3 * time.Second
)

// loadBatches returns nil for a run without a batch.
func loadBatches(ctx context.Context, v *visit) *batchesPane {
	ctx, cancel := context.WithTimeout(ctx, batchPatience)
	defer cancel()
	var p batchesPane
	if p.Batches, p.Err = client.Do(ctx, v.client, api.ListBatches, api.OneInstance{ID: v.id()}); p.Err == nil && len(p.Batches.Batches) == 0 {
		return nil
	}
	for _, b := range p.Batches.Batches {
		p.Failed, p.Retrying = p.Failed+b.Failed+b.SetAside, p.Retrying+b.Retrying
	}
	p.MayRetry = slices.ContainsFunc(p.Batches.Batches, batches.Retriable)
	if p.ShowsRetrying = p.Retrying > 0 && (p.Failed == 0 || v.Get("items") == "retrying"); p.Failed+p.Retrying > 0 {
		page := api.FailedItemsParams{ID: v.id(), Retrying: p.ShowsRetrying, Limit: shownItems, Cursor: v.Get("items-from")}
		p.Items, p.Err = client.Do(ctx, v.client, api.ListFailedItems, page)
	}
	return &p
}

// All returns the batches.
func (p *batchesPane) All() []history.BatchStatus { return p.Batches.Batches }

// Input returns that of an item, as templates take it.
func (*batchesPane) Input(item api.FailedItem) history.Payload { return history.Payload(item.Input) }

func planRetryBatch(ctx context.Context, v *visit) (*plan, error) {
	params := api.RetryBatchParams{ID: v.id(), Undone: history.Undone(v.Get("undone")).Choice()}
	p := &plan{Verb: "Retry the failed items", Subject: v.Get("id"), Back: v.Of(v.id())}
	if p.Variant = (&link{"Also run the items that may act twice", v.With("allow-repeats", "yes")}); v.Get("allow-repeats") != "" {
		params.Undone, p.Variant = params.Undone.AllowRepeats(), &link{"Leave out the items that may act twice", v.With("allow-repeats", "")}
	}
	for _, choice := range []struct {
		undone history.Undone
		text   string
	}{
		{"", "Leave items failed whose saga has undone steps"},
		{history.RedoUndone, "Redo the steps that a saga has undone"},
		{history.KeepUndone, "Keep the results of undone steps, because you have restored their effects"},
	} {
		if choice.undone != params.Undone.Choice() {
			p.Choices = append(p.Choices, link{choice.text, v.With("undone", string(choice.undone))})
		}
	}
	p.do = func() (string, error) {
		_, err := v.client.RetryBatch(ctx, params.ID, params.Undone)
		return p.Back, err
	}
	var err error
	if p.Preview, err = client.Do(ctx, v.client, api.PreviewRetryBatch, params); err != nil {
		return p, err
	}
	if params.Undone.Choice() != "" {
		p.Consequences = append(p.Consequences, fmt.Sprintf("Your choice for steps that a saga has undone is “%s”.", params.Undone.Choice()))
	} else if p.Refusal == "" { // so no saga of the run is in the way, and only a child can have one
		page, err := client.Do(ctx, v.client, api.ListFailedItems, api.FailedItemsParams{ID: v.id()})
		if err != nil {
			return p, err
		}
		if !slices.ContainsFunc(page.Items, func(item api.FailedItem) bool { return item.Child != "" }) {
			p.Choices = nil
		}
	}
	return p, nil
}
