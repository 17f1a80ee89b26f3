package batches

import "github.com/reprise-run/reprise/history"

// MaxFailedParts bounds the parts that a batch keeps for a retry. With that many, it starts no further items.
const MaxFailedParts = 50_000

// HasItemsToList reports whether a batch has items that have failed or are set aside, or may have interrupted ones.
func HasItemsToList(b history.BatchStatus) bool {
	return b.Failed+b.SetAside > 0 || (b.Status == history.Canceled || b.Status == history.Terminated) && b.Done < b.Listed
}

// Retriable reports whether a retry has something to do in a batch. One that was canceled or terminated takes none.
func Retriable(b history.BatchStatus) bool {
	return b.Status == history.Failed || !b.Status.Ended() && b.Failed+b.Retrying+b.SetAside > 0
}
