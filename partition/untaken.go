package partition

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// An instance that ends keeps maxUntakenBytes of the events in its inbox for a rewind. Each counts with untakenRowBytes
// besides its data.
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
	bytes, final := 0, r.Status == history.Completed || r.Status == history.Terminated && r.Parent == nil
	for _, m := range t.Untaken {
		u, _ := history.UntakenOf(m.Event)
		u.Bytes = m.PayloadBytes()
		shown = append(shown, u)
		if bytes += u.Bytes + untakenRowBytes; bytes > maxUntakenBytes || final {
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

// readUntaken returns the events that keepUntaken has kept for a rewind.
func readUntaken(s Reader, a Address) ([]history.Event, error) {
	k, err := readKept(s, a.untakenKey())
	if k == nil || err != nil {
		return nil, err
	}
	return history.DecodeEvents(k.Outcome)
}

func (a Address) untakenKey() []byte { return keptKey(a.keptPrefix(untakenGroup), 0) }
