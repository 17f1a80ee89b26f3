package partition

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// NewestSentStart returns when an instance has last sent the start of a child that is still in the outbox;
// zero if there is none. Starts after until do not count, unless until is zero. A start that has left the
// outbox is recorded by its receiver.
func NewestSentStart(r Reader, a Address, until time.Time) (newest time.Time, err error) {
	from, to := TableRange(a.Partition, TableOutbox)
	err = rows.ScanWhole(r, from, to, func(_, data []byte, _ int) (bool, error) {
		m, err := DecodeOutboxMessage(data)
		if err != nil {
			return false, err
		}
		sent := m.Event.Time
		if m.Hub == a.Hub && m.From == a.ID && startsChild(m.Event.Body) && sent.After(newest) && (until.IsZero() || !sent.After(until)) {
			newest = sent
		}
		return true, nil
	})
	if err != nil {
		return newest, fmt.Errorf("read the starts that %s has sent: %w", a, err)
	}
	return newest, nil
}

func startsChild(message history.Body) bool {
	switch b := message.(type) {
	case *history.ExecutionStarted:
		return b.Parent != nil
	case *history.ExecutionRewound:
		return b.Start != nil && b.Start.Parent != nil
	}
	return false
}
