package internalapi

import "github.com/reprise-run/reprise/history"

// Step names a function of a registry. An operation has the name "entity@operation", in lower case.
type Step struct {
	Kind history.WorkKind
	Name string
}

// Retried is told of a failed attempt that an orchestrator itself repeats by a policy: one of a local activity, an
// operation or a child.
type Retried func(id history.InstanceID, policy *history.RetryPolicy, attempt int, err error)

// With these functions, package reprisetest changes a copy of a registry.
// Each registry is a *reprise.Registry, and each descriptor a reprise.Descriptor.
var (
	// CopyRegistry returns a registry in which functions can be replaced. It keeps the interceptors for them.
	CopyRegistry func(registry any) any
	// Replace removes the function of a descriptor from a copy, if it has one. Then bind must bind another one.
	Replace func(registry, descriptor any, bind func())
	// Observe makes a copy call began whenever one of its functions begins, and retried, except on replay.
	Observe func(registry any, began func(Step, history.Payload), retried Retried)
	// StepOf returns the step of a descriptor.
	StepOf func(descriptor any) Step
)
