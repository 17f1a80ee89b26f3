package reprise

// NewOrchestration declares an orchestrator.
//
// Deprecated: Use [NewOrchestrator].
func NewOrchestration[In, Out any](name string) Orchestrator[In, Out] {
	return NewOrchestrator[In, Out](name)
}
