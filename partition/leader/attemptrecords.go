package leader

import (
	"cmp"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// The attempts of an activity collect in its row, and then move to its outcome. Both are written anyway, so
// only a lost attempt can cost a write of its own.

// attemptsWith returns the recorded attempts of an activity, followed by the present one if that has begun.
// present says how it ended; this function adds where and how long it ran.
func (ac *activities) attemptsWith(a *attempt, present history.Attempt) []history.Attempt {
	earlier, began := a.row.Attempts, a.began
	present.Number, present.Node, present.Release = int32(a.row.Attempt), a.node, a.release
	switch {
	case !a.row.Outside.IsZero():
		if earlier, present.Node, began = a.row.OutsideAttempt(); len(earlier) < len(a.row.Attempts) {
			present.Release = a.row.Attempts[len(earlier)].Release
		}
	case a.state != attemptRunning:
		return earlier
	case present.Node == "":
		present.Node = ac.cfg.Dispatcher.Node(a.id)
	}
	if !began.IsZero() {
		present.Took = max(ac.now.Sub(began), 0)
	}
	return history.WithAttempt(earlier, present)
}

// noteFailed adds the present attempt to the row in memory. The caller writes the row.
func (ac *activities) noteFailed(a *attempt, f *history.Failure, retry time.Time) {
	a.row.Attempts = ac.attemptsWith(a, history.Attempt{End: ac.now, Error: attemptError(f), Retry: history.StoredTime(retry)})
	if f.Type == history.FailurePanic || f.Message == history.EncryptedText { // nothing else has the text of such an error
		a.row.Panic = shortPanic(f)
	}
}

// Bounds of the panic in the row of an activity. Encrypted texts cannot be shortened, so they get more room.
const maxStackBytes, maxSealedPanicBytes = 2 << 10, 4 << 10

// shortPanic keeps the innermost calls of a panic.
func shortPanic(f *history.Failure) *history.Failure {
	short := &history.Failure{Type: f.Type, Message: history.Shorten(f.Message, 200), Stack: history.Shorten(f.Stack, maxStackBytes)}
	if f.Data.Encrypted() && len(f.Data) <= maxSealedPanicBytes {
		short.Data = f.Data
	}
	return short
}

func attemptError(f *history.Failure) string {
	return strings.ToValidUTF8(history.Shorten(cmp.Or(f.Text(), f.Type, "no message"), 200), "\uFFFD") + f.WaitNote()
}

// noteLost adds an attempt whose node or worker is gone. [activities.dispatchAgain] must follow: it writes the row
// after the first loss.
func (ac *activities) noteLost(a *attempt, why string) {
	ac.noteFailed(a, &history.Failure{Message: why + "; the attempt may have acted"}, time.Time{})
	if a.row.MayHaveActed {
		partition.RecordMayHaveActed(&ac.state, a.instance.addr, a.id.TaskID, a.row)
	}
}

// addAttempts gives the outcome of an activity its attempts.
func (ac *activities) addAttempts(a *attempt, m *message) {
	all := ac.attemptsWith(a, history.Attempt{KeyRead: m.keyRead})
	switch b := m.Event.Body.(type) {
	case *history.TaskCompleted:
		b.Attempts = all
	case *history.TaskFailed:
		b.Attempts = all
	}
}

// noteSuccess says in the success of an activity whether a client has sent it, and whether an earlier attempt may still
// run, as on a host that is cut off. A failure says the latter with MayHaveActed.
func (ac *activities) noteSuccess(a *attempt, m *message) error {
	outcome := &m.Event
	fromOutside := m.request != nil && a.instance.record.Worker == nil && ac.cfg.formatLevel() >= history.RepairLevel
	if !a.row.MayHaveActed && !fromOutside || outcome.Body.Kind() != history.KindTaskCompleted {
		return nil
	}
	note, err := outcome.Note()
	if note.FromOutside = fromOutside; a.row.MayHaveActed {
		note.Strays = []history.Stray{{Instance: a.instance.ref.ID}}
	}
	outcome.Extra = note.Extra()
	return err
}
