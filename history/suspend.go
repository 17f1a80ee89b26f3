package history

import (
	"fmt"

	"github.com/reprise-run/reprise/internal/pack"
)

type (
	// ExecutionSuspended says that the instance was suspended. The code does not see it: from here
	// to [ExecutionResumed], it had no turns.
	ExecutionSuspended struct{ Reason string }

	// ExecutionResumed says that the instance was resumed.
	ExecutionResumed struct{ Reason string }

	// SuspendedAbove tells a child whose suspension covers it from now on. It replaces the one before, and is never
	// recorded. It needs [FamilyLevel].
	SuspendedAbove struct {
		By     InstanceID // the nearest such ancestor; empty: there is none
		Reason string
	}
)

// FamilyLevel is the format level from which a suspension covers sub-orchestrations.
const FamilyLevel = 8

// Text is the reason that the status and the history of the child show.
func (b SuspendedAbove) Text() string {
	text := fmt.Sprintf("with its ancestor %q", b.By)
	if b.Reason != "" {
		text += ": " + b.Reason
	}
	return text
}

// Kind implements Body.
func (*SuspendedAbove) Kind() Kind     { return KindSuspendedAbove }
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

func (b *SuspendedAbove) fields(c *pack.Codec) {
	c.Array(2)
	pack.Text(c, &b.By)
	pack.Text(c, &b.Reason)
}

func (b *SuspendedAbove) describe(l *line) { l.quoted("by", string(b.By)).quoted("reason", b.Reason) }
