package history

import (
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// Attempt says where and when one attempt of an activity ran. It is for people: orchestrators never see it,
// so it cannot change a replay.
type Attempt struct {
	// Number counts from 1 for each [TaskScheduled]. An attempt that was lost runs again with the same number.
	Number int32
	Node   string        // empty: not known
	Took   time.Duration // 0 if the begin is not known
	// End is when the leader heard of the end. The attempt that ends its activity has neither End nor Error:
	// the event has both. So an activity that succeeds at once needs about 12 bytes.
	End   time.Time
	Error string
	// Retry is the end of the back-off that followed. Zero: there was none.
	Retry time.Time
	// Release names the release of the user's code that ran it; empty if it has no name, or has not reported an end.
	Release string
	// KeyRead is set if its function has asked for the idempotency key. Only the attempt that ends its activity tells that,
	// from [RerunLevel] on.
	KeyRead bool
}

func (a *Attempt) fields(c *pack.Codec) {
	c.Array(pack.Count(3, !a.End.IsZero(), a.Error != "", !a.Retry.IsZero()), 3, 4, 5, 6)
	a.numberField(c)
	a.hostField(c)
	pack.Number(c, &a.Took)
	c.Time(&a.End)
	pack.Text(c, &a.Error)
	c.Time(&a.Retry)
}

// numberField stores KeyRead in the sign of Number, so that it takes no room.
func (a *Attempt) numberField(c *pack.Codec) {
	n := a.Number
	if a.KeyRead {
		n = -n
	}
	if pack.Number(c, &n); c.W == nil {
		a.Number, a.KeyRead = max(n, -n), n < 0
	}
}

// hostField stores Node and Release in one text.
func (a *Attempt) hostField(c *pack.Codec) {
	const separator = "\x00"
	host := a.Node
	if a.Release != "" {
		host += separator + a.Release
	}
	if pack.Text(c, &host); c.W != nil {
		return
	}
	if a.Node, a.Release, _ = strings.Cut(host, separator); a.Release == "" {
		a.Node = host
	}
}

// Bytes returns about the size of the stored form.
func (a *Attempt) Bytes() int {
	const fixedBytes = 40 // the number, the duration and two times
	return fixedBytes + len(a.Node) + len(a.Release) + len(a.Error)
}

// AbandonedTask is an activity whose outcome never gets into the history.
type AbandonedTask struct {
	TaskID int32
	// Attempts are the recorded ones. If the last one has no End, it was still running.
	Attempts []Attempt
}

func (t *AbandonedTask) fields(c *pack.Codec) {
	c.Array(2)
	pack.Number(c, &t.TaskID)
	list(c, &t.Attempts)
}

// MaxRecordedAttempts is how many attempts an activity keeps: the first three, and the newest.
const MaxRecordedAttempts = 10

const firstAttempts = 3

// WithAttempt returns a new list that ends with a, and has at most [MaxRecordedAttempts].
func WithAttempt(earlier []Attempt, a Attempt) []Attempt {
	all := append(slices.Clip(earlier), a)
	if over := len(all) - MaxRecordedAttempts; over > 0 {
		return slices.Delete(all, firstAttempts, firstAttempts+over)
	}
	return all
}

// AttemptsIn returns the attempts in the outcome of an activity; nil for all other events.
func AttemptsIn(body Body) []Attempt {
	switch b := body.(type) {
	case *TaskCompleted:
		return b.Attempts
	case *TaskFailed:
		return b.Attempts
	}
	return nil
}

// KeyWasRead reports whether the function behind the outcome of an activity, or behind a [LocalTaskRun] of a saga, has asked
// for its idempotency key. It returns false if that is not known.
func (e Event) KeyWasRead() bool {
	if all := AttemptsIn(e.Body); len(all) > 0 && all[len(all)-1].KeyRead {
		return true
	}
	note, err := e.Note()
	return err == nil && note.KeyRead
}

// AttemptBytes returns about how many bytes the failed attempts in an event take.
func AttemptBytes(body Body) int {
	n := 0
	for _, a := range AttemptsIn(body) {
		if a.Error != "" {
			n += a.Bytes()
		}
	}
	return n
}
