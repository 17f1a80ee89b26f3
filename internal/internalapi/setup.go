package internalapi

import "github.com/reprise-run/reprise/history"

// Start is the part of a start that its orchestrator may declare.
type Start struct {
	Queue *history.QueueEntry
	// Priority is the one that the caller has asked for.
	Priority int
	Tags     map[string]string
}

// Setup is what a bound orchestrator declares for its starts.
type Setup struct {
	// Queue is empty if it declares only tags.
	Queue string
	// Compute returns the queue and all tags for the start of an *engine.Handle. It reads the input as the orchestrator
	// would, so it may park the run. Its decisions are of no use.
	Compute func(handle any) (Start, *history.Failure)
}

var (
	// ApplyDeclaration returns a start with what a reprise.Orchestrator declares for an input.
	ApplyDeclaration func(descriptor, input any, s Start) (Start, error)
	// SetupOf returns what the function of a *reprise.Registry for a name and a version declares, or nil.
	SetupOf func(registry any, name, version string) *Setup
)
