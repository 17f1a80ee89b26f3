package client

import (
	"cmp"
	"context"
	"fmt"
	"iter"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Batches returns the progress of the batches of a run, the newest first; see [reprise.Batch]. The ID may also be that of a
// batch. There are at most [api.MaxBatches].
func (c *Client) Batches(ctx context.Context, id history.InstanceID) ([]history.BatchStatus, error) {
	all, err := Do(ctx, c, api.ListBatches, api.OneInstance{ID: id})
	return all.Batches, err
}

// FailedItem is an item of a batch that has failed.
type FailedItem[Item any] struct {
	Item Item
	// Err is the error of its last try. Registered errors keep their types.
	Err error
	// Batch is the ID of its batch, and Child that of its own run, if it is a sub-orchestration.
	Batch, Child history.InstanceID
}

// FailedItems yields the failed items of the batches of a run. If these differ in their types, pass the ID of one batch.
// An error ends the loop. There is one at the end if retention has deleted some of them.
//
//	for f, err := range client.FailedItems[Document](ctx, c, "import-7") {
func FailedItems[Item any](ctx context.Context, c *Client, id history.InstanceID) iter.Seq2[FailedItem[Item], error] {
	return func(yield func(FailedItem[Item], error) bool) {
		for raw, err := range c.FailedItems(ctx, api.FailedItemsParams{ID: id}) {
			f := FailedItem[Item]{Err: reprise.ErrorOf(c.config.codec, raw.Failure), Batch: raw.Batch, Child: raw.Child}
			if err == nil {
				f.Item, err = reprise.DecodePayload[Item](c.config.codec, "item of a batch", history.Payload(raw.Input))
			}
			if !yield(f, err) || err != nil {
				return
			}
		}
	}
}

// FailedItems is like the function [FailedItems], but does not decode the items. It can also yield those that are being retried.
func (c *Client) FailedItems(ctx context.Context, p api.FailedItemsParams) iter.Seq2[api.FailedItem, error] {
	return func(yield func(api.FailedItem, error) bool) {
		var gone int64
		for item, err := range eachItem(func(cursor string) ([]api.FailedItem, string, error) {
			next := p
			next.Cursor = cmp.Or(cursor, p.Cursor)
			page, err := Do(ctx, c, api.ListFailedItems, next)
			gone += page.Gone
			return page.Items, page.Cursor, err
		}) {
			if !yield(item, err) || err != nil {
				return
			}
		}
		if gone > 0 {
			yield(api.FailedItem{}, fmt.Errorf("list the failed items of %q: %d cannot be listed or retried, because the parts that had them were deleted", p.ID, gone))
		}
	}
}

// RetryBatch runs the failed items of the batches of a run again, with their old idempotency keys. If the run has failed
// because of them, it goes on afterwards. undone is as in [RewindOptions]; leave it empty unless a person has decided.
// Pass the answer to [Client.WaitForBatchRetry] to learn the outcome.
func (c *Client) RetryBatch(ctx context.Context, id history.InstanceID, undone history.Undone) (api.BatchRetry, error) {
	return Do(ctx, c, api.RetryBatch, api.RetryBatchParams{ID: id, Undone: undone})
}

// WaitForBatchRetry returns when each item of a retry has had another try.
func (c *Client) WaitForBatchRetry(ctx context.Context, retry api.BatchRetry) (api.RetriedBatches, error) {
	return Do(ctx, c, api.WaitForBatchRetry, retry)
}
