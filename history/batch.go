package history

import (
	"cmp"
	"fmt"
	"strings"
)

// BatchStatus describes the progress of a call of reprise.Batch.
type BatchStatus struct {
	// ID is that of the sub-orchestration that runs the batch. It is Failed if any item has failed, even if that is tolerated.
	ID        InstanceID  `json:"instanceId"`
	Execution ExecutionID `json:"executionId"`
	Status    Status      `json:"status"`
	// Item names the activity or orchestrator that runs for each item. It is empty until the batch has begun.
	Item string `json:"item"`
	// Listed counts the items so far. AllListed is set after the last page.
	Listed    int64 `json:"listed"`
	AllListed bool  `json:"allListed"`
	// Done and Failed may lag by some seconds while the batch runs.
	Done   int64 `json:"done"`
	Failed int64 `json:"failed"`
	// SetAside counts the items that were in trouble, and get their further attempts after the others.
	SetAside int64 `json:"setAside,omitempty"`
	// Tolerate is how many items may fail. Stopped is set if more have, or the listing has failed; no further item starts then.
	Tolerate int64 `json:"tolerate,omitempty"`
	Stopped  bool  `json:"stopped,omitempty"`
	// Running counts the open items in their first attempt, and Retrying the other open ones.
	Running  int64 `json:"running"`
	Retrying int64 `json:"retrying"`
	// AwaitingRepair counts those of Retrying that have used up their attempts. LastError is that of one of Retrying.
	AwaitingRepair int64  `json:"awaitingRepair,omitempty"`
	LastError      string `json:"lastError,omitempty"`
	// Rate is how many items have ended in each second lately; 0 after the end.
	Rate float64 `json:"rate"`
}

// Ended returns how many items are done or have failed.
func (b BatchStatus) Ended() int64 { return b.Done + b.Failed }

// Tolerated reports whether the batch has gone through all its items, with no more failures than its code accepts.
func (b BatchStatus) Tolerated() bool {
	return b.Status == Failed && b.AllListed && !b.Stopped && b.Failed > 0 && b.Failed <= b.Tolerate
}

// Counts says in a line how far it is.
func (b BatchStatus) Counts() string {
	of := "of"
	if !b.AllListed {
		of = "of at least"
	}
	all := []string{fmt.Sprintf("%d %s %d done", b.Done, of, b.Listed)}
	count := func(n int64, what string) {
		if n > 0 {
			all = append(all, fmt.Sprintf("%d %s", n, what))
		}
	}
	if b.Tolerated() {
		count(b.Failed, "failed (tolerated)")
	} else {
		count(b.Failed, "failed")
	}
	count(b.Running, "running")
	count(b.Retrying-b.AwaitingRepair, "being retried")
	count(b.SetAside, "set aside for later")
	count(b.AwaitingRepair, "waiting for a repair")
	if b.Rate >= 10 {
		all = append(all, fmt.Sprintf("%.0f a second", b.Rate))
	} else if b.Rate >= 0.01 {
		all = append(all, fmt.Sprintf("%.2g a second", b.Rate))
	}
	return strings.Join(all, ", ")
}

// Title names it for people.
func (b BatchStatus) Title() string { return cmp.Or(b.Item, string(b.ID)) }

// RatesTag says since when a run has the rates of a limiter in its input, if that is before its start. Batches and their
// parts have it, and a [LimitedHTTPCall] that a rewind or a fork has started.
const RatesTag = "rates-declared"
