package batches

import "time"

// RetryEvent has no data. It makes a batch that runs try the failed items of its ended parts again.
const RetryEvent = "reprise.batch-retry"

// MaxPartItems is how many items a part runs at a time. The status of a part lists that many steps.
const MaxPartItems = 20

// Progress is the custom status of a batch. It is always plain JSON, so that nodes without the payload key can read it.
type Progress struct {
	// Item names the activity or, with Child, the orchestrator that runs for each item.
	Item     string `json:"item"`
	Child    bool   `json:"child,omitempty"`
	Limit    int    `json:"limit"`
	Tolerate int64  `json:"tolerate,omitempty"`
	// Listed counts the items so far. AllListed is set after the last page.
	Listed    int64 `json:"listed"`
	AllListed bool  `json:"allListed,omitempty"`
	// Done and Failed count the items of which the parts have told. They may lag by some seconds.
	Done   int64 `json:"done"`
	Failed int64 `json:"failed"`
	// Stopped is set if the batch hands out no further items, because too many have failed or the listing has.
	Stopped bool `json:"stopped,omitempty"`
	// EndedAtMark items were done or had failed at the time Mark, which is some seconds back while items end.
	Mark        time.Time `json:"mark"`
	EndedAtMark int64     `json:"endedAtMark"`
}

// Rate returns how many items have ended in each second lately.
func (p Progress) Rate(now time.Time) float64 {
	return float64(max(p.Done+p.Failed-p.EndedAtMark, 0)) / max(now.Sub(p.Mark), time.Second).Seconds()
}
