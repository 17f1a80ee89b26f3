package client

import (
	"slices"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// WithReuse says what a start does if an instance has the ID. The start then ignores
// [UseExisting] and [ReplaceExisting].
//
// Deprecated: Use [UseExisting] or [ReplaceExisting].
func WithReuse(r Reuse) StartOption { return func(s *start) { s.reuse = r.wire() } }

// Reuse is a policy for [WithReuse]. If the policy does not name the status of the existing
// instance, the start fails with [ErrExists].
//
// Deprecated: Use [UseExisting] or [ReplaceExisting].
type Reuse struct {
	statuses []history.Status
	keep     bool
}

// RefuseAny refuses the start if any instance has the ID.
//
// Deprecated: A start without options does that.
func RefuseAny() Reuse { return Reuse{} }

// ReplaceAny replaces any instance. A live one is terminated first.
//
// Deprecated: Use [ReplaceExisting] with all statuses.
func ReplaceAny() Reuse { return Reuse{statuses: slices.Concat(liveStatuses, endedStatuses)} }

// ReplaceIn replaces an instance that has one of the statuses. A live one is terminated first,
// so a list with a live status must also have [history.Terminated].
//
// Deprecated: Use [ReplaceExisting].
func ReplaceIn(statuses ...history.Status) Reuse { return Reuse{statuses: statuses} }

// KeepIn keeps an instance that has one of the statuses, and the start succeeds. Without
// statuses, it keeps any instance.
//
// Deprecated: Use [UseExisting]. To keep only some, look at the status in the [ExistsError].
func KeepIn(statuses ...history.Status) Reuse {
	if len(statuses) == 0 {
		statuses = slices.Concat(liveStatuses, endedStatuses)
	}
	return Reuse{statuses: statuses, keep: true}
}

func (r Reuse) wire() *durabletask.OrchestrationIdReusePolicy {
	m := &durabletask.OrchestrationIdReusePolicy{ReplaceableStatus: statusesToWire(r.statuses)}
	if r.keep {
		m.Action = durabletask.CreateOrchestrationAction_CREATE_ORCHESTRATION_ACTION_IGNORE
	}
	return m
}
