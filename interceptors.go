package reprise

import (
	"context"
	"errors"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/guard"
)

// OrchestratorFunc is an orchestrator as interceptors see it, with encoded input and
// output. Reprise keeps both, so never change their bytes; return new ones instead. This
// also applies to [ActivityHandler] and [OperationHandler].
type OrchestratorFunc func(c *OrchestrationCall, input history.Payload) (history.Payload, error)

// OrchestratorInterceptor wraps orchestrators. It returns a function that may do something
// before and after it calls next, or instead:
//
//	func audit(next reprise.OrchestratorFunc) reprise.OrchestratorFunc {
//		return func(c *reprise.OrchestrationCall, input history.Payload) (history.Payload, error) {
//			c.OnDecision(func(b history.Body) { … })
//			output, err := next(c, input)
//			c.Once(func() { … })
//			return output, err
//		}
//	}
//
// The interceptor is part of the orchestrator. It runs again on replay and must make the
// same decisions then. It may call activities and wait; adding or removing such a call
// changes the orchestrator like any other change of its code. A panic in the interceptor
// is a panic of the orchestrator.
//
// An orchestrator that continues as new returns an error, which the interceptor must
// return too; see [IsContinueAsNew]. When an execution is unloaded, next does not return,
// but deferred functions run.
type OrchestratorInterceptor func(next OrchestratorFunc) OrchestratorFunc

// ActivityHandler is an activity as interceptors see it, with encoded input and output.
// [Attempt] says which activity it is.
type ActivityHandler func(ctx context.Context, input history.Payload) (history.Payload, error)

// ActivityInterceptor wraps activities. It runs for each attempt. A panic in it is a panic
// of the activity.
type ActivityInterceptor func(next ActivityHandler) ActivityHandler

// OperationHandler is an operation of an entity as interceptors see it, with encoded input
// and output, but without the state. The context says which operation it is.
type OperationHandler func(e *EntityContext, input history.Payload) (history.Payload, error)

// EntityInterceptor wraps the operations of entities, including "delete" and operations
// that are not bound. It is part of the operation: what it sends is delivered if the
// operation succeeds, and what it returns is the outcome. A panic in it is a panic of the
// operation.
//
// If next returns an error or panics, the state is restored, and nothing that next sent is
// delivered. The interceptor may then call next again, or return a success.
//
// next also returns an error if the code of this node does not fit the operation. The operation
// then moves to another node or waits, so interceptors may see it several times.
type EntityInterceptor func(next OperationHandler) OperationHandler

// WithOrchestratorInterceptor adds interceptors for all orchestrators of the registry. The
// first one is the outermost.
func WithOrchestratorInterceptor(all ...OrchestratorInterceptor) RegistryOption {
	return func(r *Registry) { r.aroundOrchestrators = append(r.aroundOrchestrators, all...) }
}

// WithActivityInterceptor adds interceptors for all activities of the registry. The first
// one is the outermost.
func WithActivityInterceptor(all ...ActivityInterceptor) RegistryOption {
	return func(r *Registry) { r.aroundActivities = append(r.aroundActivities, all...) }
}

// WithEntityInterceptor adds interceptors for all operations of the registry's entities.
// The first one is the outermost.
func WithEntityInterceptor(all ...EntityInterceptor) RegistryOption {
	return func(r *Registry) { r.aroundEntities = append(r.aroundEntities, all...) }
}

// intercepted wraps fn with interceptors. The first one is the outermost.
func intercepted[F any, I ~func(F) F](all []I, fn F) F {
	for i := len(all) - 1; i >= 0; i-- {
		fn = all[i](fn)
	}
	return fn
}

// OrchestrationCall is passed to interceptors of orchestrators. It has the methods of
// [Orchestration] and a few more.
type OrchestrationCall struct{ *Orchestration }

// Name returns the durable name of the orchestrator.
func (c *OrchestrationCall) Name() string { return c.h.Started().Name }

// Version returns the version of the instance.
func (c *OrchestrationCall) Version() string { return c.h.Started().Version }

// Trace returns the trace of the execution, or zero if it is not traced. Each execution
// has its own span, which is the same on replay.
func (c *OrchestrationCall) Trace() history.Trace {
	return c.h.Started().Trace.Execution(c.h.Self().Execution)
}

// Once calls fn, but not during replay. Use it for effects such as metrics and log lines.
// fn can run again after a crash. It must not change what the orchestrator does.
func (c *OrchestrationCall) Once(fn func()) {
	if !c.h.Quiet() {
		fn()
	}
}

// OnDecision calls fn with every later decision of the orchestrator, before it is
// recorded. The argument is a *[history.TaskScheduled], a *[history.TimerCreated], a
// *[history.SubOrchestrationInstanceCreated], and so on.
//
// fn may set the tags of what is started, and the trace of what is started, called or
// sent. They are recorded, so fn must set the same values on replay. fn must not make
// decisions itself.
func (c *OrchestrationCall) OnDecision(fn func(history.Body)) { c.h.OnDecision(fn) }

// IsContinueAsNew reports whether err, returned by an orchestrator, means that it
// continues as new.
func IsContinueAsNew(err error) bool {
	var next *continuation
	return !guard.Endless(err) && errors.As(err, &next)
}
