package partition

import (
	"cmp"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
)

// maxPastEvents and maxPastBytes bound what is read for a rewind that cannot be staged, because the partition waits meanwhile.
const (
	maxPastEvents = 100_000
	maxPastBytes  = 256 << 20
)

// storedPast is a history with what its rows say besides.
type storedPast struct {
	*rewind.Past
	sizes []historySize // of all rows before an episode, and in the end of all
	omits bool          // some payloads were not read
}

// readPast reads the history of an instance. Of its large payloads, it reads only those that a rewind writes again.
// The others may be far more than what is stored.
func readPast(r Reader, a Address, rec *Record, o rewind.Options) (*storedPast, error) {
	err := cmp.Or(refuseBelowLevel(int(rec.Events), maxPastEvents, "events are in its history"), refuseBelowLevel(int(rec.Bytes), maxPastBytes, "bytes are in its history"))
	if err != nil && o.FailuresOnly {
		return nil, err
	}
	p, err := readPastWith(r, a, rec, func(int64, history.Event) bool { return true })
	if err != nil || !p.omits {
		return p, err
	}
	way, refusal := p.WayBack(o)
	if refusal != nil {
		return p, nil // the caller finds that, too, and needs no payloads
	}
	cut := way.Cut
	return readPastWith(r, a, rec, func(row int64, e history.Event) bool { return row < cut && !p.IsResent(e.ID, cut) })
}

// readPastWith reads the history without the large payloads that omit selects.
func readPastWith(r Reader, a Address, rec *Record, omit func(row int64, e history.Event) bool) (*storedPast, error) {
	p, total := &storedPast{Past: rewind.NewPast(rec.historyOwner()), sizes: make([]historySize, 1)}, historySize{}
	p.OnWorker, p.IsBoundOnce = rec.Worker != nil, rec.isBoundOnce
	h := HistoryReader{Address: a, Execution: rec.StoredAs(), Omit: func(e history.Event) bool { return omit(int64(len(p.Rows)), e) }}
	err := scanEpisodes(r, a, rec.StoredAs(), 0, rec.Episodes, func(_ int64, data []byte) (bool, error) {
		stored, err := decodeEpisodeRow(data)
		if err != nil {
			return false, err
		}
		if _, err := h.fill(r, stored); err != nil {
			return false, err
		}
		total.add(stored)
		p.sizes, p.omits = append(p.sizes, total), p.omits || len(stored.refs) > 0
		if err := p.AddEpisode(stored.events); err != nil {
			return false, err
		}
		for _, ref := range stored.refs {
			if d := p.Decisions[stored.events[ref.event].ID]; d != nil {
				d.InputSum = ref.sum
			}
		}
		return true, nil
	})
	p.LacksRewind = rec.HistoryOf != "" && p.Execution != "" && p.Execution != rec.Execution
	if p.Execution = rec.Execution; !rec.Status.Ended() {
		p.End = &history.ExecutionCompleted{Status: rec.Status}
	}
	if len(rec.Releases.Others) == 0 {
		p.OnlyRelease = rec.Releases.Last
	}
	if err == nil && (int64(len(p.Rows)) != rec.Episodes || p.End == nil) {
		err = fmt.Errorf("found %d episodes, want %d with an end", len(p.Rows), rec.Episodes)
	}
	if err != nil {
		return nil, fmt.Errorf("read history of %s: %w", a, err)
	}
	return p, nil
}
