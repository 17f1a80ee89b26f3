package api

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// The operations on batches. Each takes the ID of a run that has called reprise.Batch, or that of one batch.
var (
	ListBatches = declare[OneInstance, Batches](Operation{
		Name: "ListBatches", Need: Reader,
		Summary: "Returns the progress of the batches of an orchestration, which may have ended.",
	})
	ListFailedItems = declare[FailedItemsParams, FailedItems](Operation{
		Name: "ListFailedItems", Need: Reader, Slow: true,
		Summary: "Returns a page of the failed items in the batches of an orchestration, with their inputs and errors.",
	})
	RetryBatch = declare[RetryBatchParams, BatchRetry](Operation{
		Name: "RetryBatch", Need: Operator, Effect: Changes, Slow: true,
		Summary: "Runs the failed items in the batches of an orchestration again. Items that are done do not run again.",
	})
	PreviewRetryBatch = declare[RetryBatchParams, history.Preview](Operation{
		Name: "PreviewRetryBatch", Need: Reader, Slow: true,
		Summary: "Says what RetryBatch would do.",
	})
	WaitForBatchRetry = declare[BatchRetry, RetriedBatches](Operation{
		Name: "WaitForBatchRetry", Need: Reader, Waits: true,
		Summary: "Takes the answer of RetryBatch, and returns when each of its items has had another try.",
	})
)

// MaxBatches is how many batches of a run [ListBatches] returns: the newest, and first those that have not completed.
// The other operations cover all.
const MaxBatches = 20

// Batches is the answer of [ListBatches].
type Batches struct {
	// Batches are sorted by their start, the newest first.
	Batches []history.BatchStatus `json:"batches"`
	// More is set if the run has further batches. Name those by their own IDs.
	More bool `json:"more,omitempty"`
}

// FailedItemsParams is the request of [ListFailedItems].
type FailedItemsParams struct {
	ID history.InstanceID `json:"instanceId"`
	// Retrying lists the items that are being retried or wait for a repair, instead of those that have failed for good.
	Retrying bool `json:"retrying,omitempty"`
	// Limit bounds the length of the page; 0: 100.
	Limit int `json:"limit,omitempty"`
	// Cursor is that of the page before.
	Cursor string `json:"cursor,omitempty"`
}

// FailedItems is a page of items.
type FailedItems struct {
	Items []FailedItem `json:"items"`
	// Gone counts further failed items, whose parts were deleted. They cannot be listed or retried. Add it up over all pages.
	Gone int64 `json:"gone,omitempty"`
	// Cursor asks for the next page. It is empty on the last page. A page may be empty, and have a cursor.
	Cursor string `json:"cursor,omitempty"`
}

// FailedItem is an item of a batch whose last try has failed, or that a cancellation or a termination has interrupted.
type FailedItem struct {
	Batch history.InstanceID `json:"batch"`
	// Part is the run whose history has the item, and Task the number of its last try there; -1 if it had none.
	Part history.InstanceID `json:"part"`
	Task int32              `json:"taskId"`
	// Name is that of its activity or orchestrator. Child is the ID of its run, if it is a sub-orchestration.
	Name    string             `json:"name"`
	Child   history.InstanceID `json:"child,omitempty"`
	Input   Value              `json:"input,omitzero"`
	Failure *history.Failure   `json:"failure"`
	// Time is when it has failed. For an item that is being retried, it is when the step began.
	Time time.Time `json:"time"`
	// Attempt is set for an item that is being retried: the one that runs or comes next.
	Attempt int `json:"attempt,omitempty"`
}

// RetryBatchParams is the request of [RetryBatch].
type RetryBatchParams struct {
	ID history.InstanceID `json:"instanceId"`
	// Undone says what happens to steps that a saga has undone: redo or keep. Append "+repeats", also to the empty text, to
	// accept that an item may act twice. Without that consent, such items stay failed.
	Undone history.Undone `json:"undone,omitempty"`
}

// BatchRetry says what [RetryBatch] has done.
type BatchRetry struct {
	ID   history.InstanceID `json:"instanceId"`
	Time time.Time          `json:"time"`
	// Batches are those in which something runs again. There are none if nothing had failed.
	Batches []RetriedBatch `json:"batches,omitempty"`
	// RetryNext are nested batches, of children or of items, whose failed items were not retried; at most 20. Retry each by
	// this ID, and then the run again.
	RetryNext []history.InstanceID `json:"retryNext,omitempty"`
	// Sentences say the same for people.
	Sentences []string `json:"sentences,omitempty"`
}

// RetriedBatch is a batch in which items run again.
type RetriedBatch struct {
	ID history.InstanceID `json:"instanceId"`
	// Execution is the one that it had before.
	Execution history.ExecutionID `json:"executionId"`
	// Rewound is the batch itself, or the run that has failed because of it. It is empty if the batch was still running.
	Rewound history.InstanceID `json:"rewound,omitempty"`
	// Failed counts the items that had failed, and Woken the activities whose next attempt begins at once.
	Failed int64 `json:"failed"`
	Woken  int64 `json:"woken,omitempty"`
}

// RetriedBatches is the answer of [WaitForBatchRetry].
type RetriedBatches struct {
	Batches []history.BatchStatus `json:"batches"`
	// Repaired is set if no batch of the run or below it has a failed item or one that is being retried, and none has
	// failed or is held up.
	Repaired bool `json:"repaired"`
	// RetryNext are nested batches that need a retry of their own now; at most 20.
	RetryNext []history.InstanceID `json:"retryNext,omitempty"`
	// HeldUp says for people what keeps items from their try, such as a missing worker.
	HeldUp []string `json:"heldUp,omitempty"`
}
