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
	// SetAside counts the items that wait for further attempts without a slot.
	SetAside int64 `json:"setAside,omitempty"`
	// Stopped is set if the batch hands out no further items, because too many have failed or the listing has.
	Stopped bool `json:"stopped,omitempty"`
	// The rate is measured from Mark to Last, when the counts have last risen. NextMark will replace Mark.
	Mark     Sample `json:"mark"`
	NextMark Sample `json:"nextMark"`
	Last     Sample `json:"last"`
}

// Sample says how many items were done or had failed at a time.
type Sample struct {
	At    time.Time `json:"at"`
	Ended int64     `json:"ended"`
}

// rateWindow is over how long a rate is measured at least, once the batch is that old. A part reports that often.
const rateWindow = 10 * time.Second

// Measure takes a sample if the counts have risen. The first one, and one after a standstill, begin a new rate.
func (p *Progress) Measure(now time.Time) {
	switch s := (Sample{now, p.Done + p.Failed}); {
	case p.Last.At.IsZero(), s.Ended > p.Last.Ended && p.standsStill(now):
		p.Mark, p.NextMark, p.Last = s, s, s
	case s.Ended > p.Last.Ended:
		if p.Last = s; now.Sub(p.NextMark.At) >= rateWindow {
			p.Mark, p.NextMark = p.NextMark, s
		}
	}
}

// standsStill reports whether no item has ended for much longer than the rate would have it.
func (p Progress) standsStill(now time.Time) bool {
	ended := time.Duration(p.Last.Ended - p.Mark.Ended)
	return ended > 0 && now.Sub(p.Last.At) > max(3*rateWindow/2, 3*p.Last.At.Sub(p.Mark.At)/ended)
}

// Rate returns how many items have ended in each second lately.
func (p Progress) Rate(now time.Time) float64 {
	if p.standsStill(now) {
		return 0
	}
	return float64(p.Last.Ended-p.Mark.Ended) / max(p.Last.At.Sub(p.Mark.At), time.Second).Seconds()
}
