package history

import "github.com/reprise-run/reprise/internal/pack"

type (
	// ExecutionSuspended says that the instance was suspended. The code does not see it: from here
	// to [ExecutionResumed], it had no turns.
	ExecutionSuspended struct{ Reason string }

	// ExecutionResumed says that the instance was resumed.
	ExecutionResumed struct{ Reason string }
)

// Kind implements Body.
func (*ExecutionSuspended) Kind() Kind { return KindExecutionSuspended }
func (*ExecutionResumed) Kind() Kind   { return KindExecutionResumed }

func (b *ExecutionSuspended) fields(c *pack.Codec) {
	c.Array(1)
	pack.Text(c, &b.Reason)
}

func (b *ExecutionResumed) fields(c *pack.Codec) {
	c.Array(1)
	pack.Text(c, &b.Reason)
}

func (b *ExecutionSuspended) describe(l *line) { l.quoted("reason", b.Reason) }

func (b *ExecutionResumed) describe(l *line) { l.quoted("reason", b.Reason) }
