package history

import (
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// CodeRetry is a step that has failed, and that the code of its orchestrator tries again. The history has only
// a timer or a new step for that. It is mostly for people. A queue also learns from it that a child is a retry.
type CodeRetry struct {
	// Kind is [WaitsForActivity], [WaitsForChild] or [WaitsForEntity].
	Kind WaitKind
	// Name is that of the activity, orchestrator or operation. Entity is only set for an operation.
	Name   string
	Entity InstanceID
	// Decision is the ID of the timer before the attempt, or else of the attempt.
	Decision int32
	// Attempt is the number of the attempt that runs or comes next.
	Attempt int
	// First is when the first attempt was decided. Due is when the timer fires; zero: it has fired.
	First, Due  time.Time
	LastFailure string
	// Failures counts the failed attempts that have not asked for a wait.
	Failures int `msgpack:",omitempty" json:",omitempty"`
}

// MaxCodeRetries is how many of them an instance lists.
const MaxCodeRetries = 5

// Wait returns the wait under which lists find the instance.
func (r CodeRetry) Wait() Wait {
	switch r.Kind {
	case WaitsForActivity:
		return Wait{Kind: r.Kind, Target: r.Name}
	case WaitsForEntity:
		return Wait{Kind: r.Kind, Target: string(r.Entity)}
	}
	return Wait{Kind: r.Kind}
}

// AwaitsRepair reports whether Decision is a task with [AwaitRepair], and no timer.
func (r CodeRetry) AwaitsRepair() bool { return r.Due.Equal(UntilRepair) }

// Step names what is tried again.
func (r CodeRetry) Step() string {
	switch r.Kind {
	case WaitsForActivity:
		return fmt.Sprintf("activity %q", r.Name)
	case WaitsForEntity:
		return fmt.Sprintf("operation %q of entity %s", r.Name, r.Entity)
	}
	return fmt.Sprintf("sub-orchestration %q", r.Name)
}

func (r *CodeRetry) fields(c *pack.Codec) {
	c.Array(pack.Count(8, r.Failures != 0), 8, 9)
	pack.Number(c, &r.Kind)
	pack.Text(c, &r.Name)
	pack.Text(c, &r.Entity)
	pack.Number(c, &r.Decision)
	pack.Number(c, &r.Attempt)
	c.Time(&r.First)
	c.Time(&r.Due)
	pack.Text(c, &r.LastFailure)
	pack.Number(c, &r.Failures)
}

// Brief describes the failure in one short line.
func (f *Failure) Brief() string {
	text := f.Message
	switch f.Type {
	case "", "*errors.errorString", "*fmt.wrapError", "*reprise.Error": // these types tell a person nothing
	default:
		text = fmt.Sprintf("%s: %s", f.Type, f.Message)
	}
	return strings.ToValidUTF8(Shorten(text, 200), "\uFFFD") + f.WaitNote()
}
