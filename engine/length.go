package engine

import "github.com/reprise-run/reprise/internal/patches"

// A history of this size is long; see [Handle.IsHistoryLong].
const (
	longHistoryEvents  = 10_000
	longHistoryPayload = 8 << 20 // bytes
)

// eventWeight is what an event adds to the size of a history besides its payload.
const eventWeight = 2 << 10

// HistoryLength returns how many events had been recorded when the episode began.
func (h *Handle) HistoryLength() int { return h.x.historyEvents }

// IsHistoryLong reports whether continuing as new was worthwhile when the episode began. The history must have 10,000
// events or payloads of 8 MiB, and the next execution must not begin with more than half of it. So the work of an
// execution pays for copying what it carries over, and no execution is long before it has done any.
func (h *Handle) IsHistoryLong() bool {
	x := h.x
	switch {
	case x.historyEvents < longHistoryEvents && x.historyBytes < longHistoryPayload:
		return false
	case 2*x.carriedWeight <= int64(x.historyBytes)+int64(x.historyEvents)*eventWeight:
		return true
	case x.readOnly || !h.MayDecide(): // nothing can be recorded
		corrected, asked := x.rules.patches[patches.CarriedIsNoHistory]
		return asked && !corrected
	}
	return !h.x.rules.Corrected(patches.CarriedIsNoHistory)
}

// weighCarried notes how much of the history the next execution would begin with: the unread messages, and an input like
// its own.
func (x *Execution) weighCarried() {
	x.carriedWeight = int64(x.inputBytes)
	for _, all := range [...]*arrivals{&x.inbox.events, &x.updates.arrivals} {
		x.carriedWeight += all.keptBytes + all.unreadBytes + int64(len(all.kept)+len(all.unread))*eventWeight
	}
}
