package rewind

import (
	"cmp"
	"time"

	"github.com/reprise-run/reprise/history"
)

// A history has only the time for which a timer was first set. If it went on from that, it could fire at once, and beat the
// step that runs again.

// pause is a time in which a run has stood still. A rewind, a fork or a decision has ended it in an episode.
type pause struct {
	row    int64
	length time.Duration
}

// addPause notes one. The end before a rewind is gone, so the pause counts from the last outcome that is left.
func (p *Past) addPause(row int64, rewound time.Time) {
	if row == 0 {
		return
	}
	from := p.Rows[row-1][0].Time
	for _, e := range p.Rows[row] {
		if _, isOutcome := history.OutcomeOf(e.Body); isOutcome && e.Time.After(from) && e.Time.Before(rewound) {
			from = e.Time
		}
	}
	p.pauses = append(p.pauses, pause{row, p.Rows[row][0].Time.Sub(from)})
}

// addResets sets [Decision].resetIn for the event of a rewind.
func (p *Past) addResets(row int64, rewound history.Event) error {
	note, err := rewound.Note()
	for _, id := range note.Reset {
		if d := p.Decisions[int32(id)]; d != nil {
			d.resetIn = row
		}
	}
	return err
}

// StoodStill returns how long a timer has not run before the end: until it last began from zero, in pauses, and since its
// cancellation.
func (p *Past) StoodStill(timer *Decision) (still time.Duration) {
	last := int64(len(p.Rows) - 1)
	if row := timer.CanceledRow; row >= 0 {
		last, still = row, cmp.Or(p.Stopped, p.Rows[last][0].Time).Sub(p.Rows[row][0].Time)
	}
	if timer.resetIn > 0 {
		still += p.Rows[timer.resetIn][0].Time.Sub(timer.Time)
	}
	for _, pause := range p.pauses {
		if max(timer.Row, timer.resetIn) < pause.row && pause.row <= last {
			still += pause.length
		}
	}
	return max(still, 0)
}
