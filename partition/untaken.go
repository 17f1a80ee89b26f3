package partition

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// An instance that ends keeps maxUntakenBytes of the events in its inbox, and of later ones, for a rewind. Each counts
// with untakenRowBytes besides its data.
const (
	maxUntakenBytes = 16 << 20
	untakenRowBytes = 1 << 10
)

// AddUntaken adds events to those that an ended instance has not taken. The caller writes the record.
func (r *Record) AddUntaken(events ...history.Untaken) {
	if len(r.Untaken) == 0 { // an earlier release has kept only the number
		r.Buffered = 0
	}
	r.Buffered += int64(len(events))
	r.Untaken = slices.Concat(r.Untaken, events[:min(len(events), max(0, history.MaxUntaken-len(r.Untaken)))])
}

// keepUntaken keeps the events that an instance has not taken at its end, for its status and for a rewind. It leaves
// out the updates, whose callers get an error.
func keepUntaken(s Store, a Address, r *Record, t Turn) error {
	if t.Ended.IsZero() {
		r.Untaken = nil
		return nil
	}
	if i := slices.IndexFunc(r.Untaken, func(u history.Untaken) bool { return u.Update }); i >= 0 { // events come first
		r.Untaken, r.Buffered = r.Untaken[:i], int64(i)
	}
	var shown []history.Untaken
	var events []history.Event
	r.BufferedBytes = 0
	for _, m := range t.Untaken {
		u, _ := history.UntakenOf(m.Event)
		u.Bytes = m.PayloadBytes()
		shown = append(shown, u)
		if !r.reserveUntaken(u.Bytes) {
			continue
		}
		if err := RestorePayload(s, a, m); err != nil {
			return err
		}
		events = append(events, m.Event)
	}
	if r.AddUntaken(shown...); len(events) == 0 {
		return nil
	}
	return keep(s, r, a.untakenKey(), kept{Outcome: history.EncodeEvents(events)}, briefCarried)
}

// reserveUntaken counts an event of an ended instance, and reports whether it is to be kept for a rewind.
func (r *Record) reserveUntaken(bytes int) bool {
	if r.Status == history.Completed || r.Status == history.Terminated && r.Parent == nil {
		return false
	}
	r.BufferedBytes += int64(bytes + untakenRowBytes)
	return r.BufferedBytes <= maxUntakenBytes
}

// KeepLateEvent treats an event for an ended instance like one that was in its inbox at the end. It needs
// [history.EffectsLevel].
func KeepLateEvent(s Store, a Address, r *Record, e history.Event) error {
	if len(r.Untaken) == 0 {
		r.BufferedBytes = 0 // release 0.4 leaves it as it was before the end
	}
	u, _ := history.UntakenOf(e)
	r.AddUntaken(u)
	if r.reserveUntaken(u.Bytes + len(e.Extra)) {
		key := keptKey(a.keptPrefix(untakenGroup), int32(r.BufferedBytes)) // which only grows, so the rows are in order
		if err := keep(s, r, key, kept{Outcome: history.EncodeEvents([]history.Event{e})}, briefCarried); err != nil {
			return err
		}
	}
	return writeRecord(s, a, r)
}

// readUntaken returns the events that are kept for a rewind, and the number of their rows.
func readUntaken(s Reader, a Address) (all []history.Event, rows int, err error) {
	prefix := a.keptPrefix(untakenGroup)
	err = scanRows(s, prefix, prefixEnd(prefix), func(_, value []byte, _ int) (bool, error) {
		k, err := decodeKept(slices.Clone(value))
		if err != nil {
			return false, err
		}
		events, err := history.DecodeEvents(k.Outcome)
		all, rows = append(all, events...), rows+1
		return true, err
	})
	return all, rows, err
}

func (a Address) untakenKey() []byte { return keptKey(a.keptPrefix(untakenGroup), 0) }
