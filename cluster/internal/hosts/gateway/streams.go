package gateway

import (
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/workerwire"
	"github.com/reprise-run/reprise/partition"
)

// The items of streams that are on their way from workers to leaders are bounded, for a link and for the node. What
// finds no room stays with its worker, which sends it again.
const (
	maxWritingOfLink = 4 << 20
	maxWriting       = 32 << 20
	// writesOverhead is what the writes of one attempt count besides their items.
	writesOverhead = 1024
)

// takeMayWrite answers a [workerwire.NoteMayWrite].
func (l *link) takeMayWrite([]byte) error {
	l.tell(workerwire.NoteMayWrite, nil)
	return nil
}

// takeWrites passes on what the attempts of a worker have written, and later tells the worker the verdicts.
func (g *Gateway) takeWrites(l *link, all []contract.Writes) error {
	for _, w := range all {
		if w.Attempt.Partition != all[0].Attempt.Partition {
			return fmt.Errorf("%w: one note has writes for several partitions", api.ErrInvalid)
		} else if err := partition.ValidateWritten(w.Written); err != nil {
			return fmt.Errorf("%w: %w", api.ErrInvalid, err)
		}
	}
	passed, refused, bytes := g.admitWrites(l, all)
	if len(refused) > 0 {
		l.tell(workerwire.NoteWritten, refused)
	}
	if len(passed) == 0 {
		return nil
	}
	g.cfg.Write(passed, func(verdicts []contract.WriteVerdict) {
		answers := make([]workerwire.WriteVerdict, len(passed))
		for i, w := range passed {
			answers[i] = workerwire.WriteVerdict{Attempt: w.Attempt, Verdict: verdicts[i]}
		}
		g.mu.Lock()
		l.writing, g.writing = l.writing-bytes, g.writing-bytes
		g.mu.Unlock()
		l.tell(workerwire.NoteWritten, answers)
	})
	return nil
}

// admitWrites counts the writes that may go to a leader, and answers the others.
func (g *Gateway) admitWrites(l *link, all []contract.Writes) (passed []contract.Writes, refused []workerwire.WriteVerdict, bytes int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, w := range all {
		size := w.Written.Bytes() + writesOverhead
		switch le := l.leases[w.Attempt]; {
		case le == nil || le.ended:
			refused = append(refused, workerwire.WriteVerdict{Attempt: w.Attempt, Verdict: contract.WriteUnwanted})
		case l.writing+size > maxWritingOfLink || g.writing+size > maxWriting:
			refused = append(refused, workerwire.WriteVerdict{Attempt: w.Attempt, Verdict: contract.WriteAgain})
		default:
			l.writing, g.writing, bytes = l.writing+size, g.writing+size, bytes+size
			passed = append(passed, w)
		}
	}
	return passed, refused, bytes
}
