package local

import "cmp"

// Refused counts requests that were refused under load.
type Refused struct {
	Count  int64
	Reason string `json:",omitempty"` // of the last one that had one
}

// Add returns the sum with later refusals.
func (r Refused) Add(later Refused) Refused {
	return Refused{r.Count + later.Count, cmp.Or(later.Reason, r.Reason)}
}
