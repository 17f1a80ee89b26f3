package partition

import (
	"time"

	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Losses say how far an attempt is suspected of ending its process. Package internal/suspicion has the levels.
type Losses struct {
	// Level rises with each loss in a row.
	Level int
	// Ran is how long the attempt had run at its last loss; 0: not known.
	Ran time.Duration
	// Programs are those in which it has run alone. While it awaits a repair or has a long back-off, they are those that could run it.
	Programs []string

	// Running is the level at which a node may run the attempt now; 0: none does, or that is not recorded.
	// Since is when it began, by the leader's wall clock. Node is set for a trial.
	Running int
	Since   time.Time
	Node    string
}

// Any reports whether there is something to store.
func (l *Losses) Any() bool { return l.Level > 0 || l.Running > 0 }

// EndRun notes that no node runs the attempt.
func (l *Losses) EndRun() { l.Running, l.Since, l.Node = 0, time.Time{}, "" }

func (l *Losses) fields(c *pack.Codec) {
	pack.Number(c, &l.Level)
	pack.Number(c, &l.Ran)
	pack.Texts(c, &l.Programs)
	pack.Number(c, &l.Running)
	c.Time(&l.Since)
	pack.Text(c, &l.Node)
}

// RecordLosses writes the row of a pending activity after its losses have changed.
func RecordLosses(s Store, of Address, taskID int32, a *Activity) {
	a.update(s, of, taskID, func() {})
}

// RecordHeld records that the lost attempt of an activity does not begin again before a time. That uses up no
// attempt. It returns the timers that were armed.
func RecordHeld(s Store, of Address, taskID int32, a *Activity, until time.Time) []Timer {
	return a.update(s, of, taskID, func() {
		a.NextAttempt, a.MayHaveActed = rows.NormalTime(until), true
		a.setLimits(until)
	})
}
