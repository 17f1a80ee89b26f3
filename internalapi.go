package reprise

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// Other packages of this module reach the code of this file through package internalapi.

func init() {
	internalapi.QuietNow = func(o any) time.Time { return o.(*Orchestration).h.Now() }
	internalapi.Host = func(o any) internalapi.Hosted { return hosted{o.(*Orchestration)} }
	internalapi.NewCompoundCall = func(o any) internalapi.CompoundCall { return &compoundCall{o: o.(*Orchestration)} }
	internalapi.CopyRegistry = func(r any) any { return r.(*Registry).copyForFakes() }
	internalapi.Replace = func(r, d any, bind func()) { d.(descriptor).untyped().replace(r.(*Registry), bind) }
	internalapi.Observe = func(r any, began func(internalapi.Step, history.Payload), retried internalapi.Retried) {
		r.(*Registry).observe(began, retried)
	}
	internalapi.ApplyDeclaration = func(d, in any, s internalapi.Start) (internalapi.Start, error) {
		return d.(descriptor).untyped().(orchestrator).declares.apply(in, s)
	}
	internalapi.SetupOf = func(r any, name, version string) *internalapi.Setup { return r.(*Registry).setupOf(name, version) }
	internalapi.CheckStates = func(r any, entity string, fits func(any) error) {
		if code, ok := r.(*Registry).Entity(entity); ok { // otherwise the registry has an error
			code.fits = fits
		}
	}
	internalapi.DeclareMessage = func(m internalapi.Message, schema any) {
		declaredMessages.AddSchema(messageKey(messageWhat(m)), schema)
	}
	internalapi.AroundSetups = func(r any, around func(any, string, func())) { r.(*Registry).aroundSetups = around }
	internalapi.PromisesOf = func(r any, activity string) history.Promises { return r.(*Registry).promisesOf(activity) }
	internalapi.StepOf = func(d any) internalapi.Step { return d.(descriptor).untyped().fakedStep() }
}

// copyForFakes returns a registry that shares nothing with r that a binding changes. Until a node gets it, only
// one goroutine uses it.
func (r *Registry) copyForFakes() *Registry {
	c := r.With(NewRegistry())
	c.aroundOrchestrators, c.aroundActivities, c.aroundEntities = r.aroundOrchestrators, r.aroundActivities, r.aroundEntities
	for name, all := range c.versions {
		c.versions[name] = slices.Clone(all)
	}
	for name, code := range c.entities {
		own := *code
		own.operations = maps.Clone(code.operations)
		c.entities[name] = &own
	}
	return c
}

// descriptor is each [Descriptor].
type descriptor interface{ untyped() replaceable }

func (a Activity[In, Out]) untyped() replaceable         { return a.plain }
func (d Orchestrator[In, Out]) untyped() replaceable     { return d.plain }
func (p Operation[State, In, Out]) untyped() replaceable { return p.plain }

type replaceable interface {
	replace(r *Registry, bind func())
	fakedStep() internalapi.Step
}

func (a activity) replace(r *Registry, bind func()) {
	delete(r.activities, a.name)
	bind()
}

// replace removes all versions if d has none. Otherwise a fake would miss the calls that name a version.
func (d orchestrator) replace(r *Registry, bind func()) {
	wasDefault := false
	if d.version == "" {
		delete(r.orchestrators, d.name)
		delete(r.versions, d.name)
	} else if i := r.indexOfVersion(d.name, d.version); i >= 0 {
		wasDefault = r.versions[d.name][i].isDefault
		r.versions[d.name] = slices.Delete(r.versions[d.name], i, i+1)
	}
	if bind(); wasDefault {
		d.makeDefault(r)
	}
}

func (p operation) replace(r *Registry, bind func()) {
	if code := r.entities[strings.ToLower(p.entity)]; code != nil {
		delete(code.operations, strings.ToLower(p.name))
	}
	bind()
}

func (a activity) fakedStep() internalapi.Step {
	return internalapi.Step{Kind: history.ActivityWork, Name: a.name}
}

func (d orchestrator) fakedStep() internalapi.Step {
	return internalapi.Step{Kind: history.OrchestratorWork, Name: d.name}
}

func (p operation) fakedStep() internalapi.Step {
	return operationStep(p.entity, p.name)
}

func operationStep(entity, operation string) internalapi.Step {
	return internalapi.Step{Kind: history.EntityWork, Name: strings.ToLower(entity + "@" + operation)}
}

// observe wraps each function of a copy, outside of its interceptors.
func (r *Registry) observe(began func(internalapi.Step, history.Payload), retried internalapi.Retried) {
	for name, fn := range r.activities {
		r.activities[name] = func(ctx context.Context, input history.Payload) (history.Payload, *history.Failure) {
			began(internalapi.Step{Kind: history.ActivityWork, Name: cmp.Or(attemptOf(ctx).Name, name)}, input) // see [OtherActivities]
			return fn(ctx, input)
		}
	}
	observed := func(program engine.Program) engine.Program {
		return func(h *engine.Handle) (history.Payload, *history.Failure) {
			if !h.Quiet() {
				began(internalapi.Step{Kind: history.OrchestratorWork, Name: h.Started().Name}, h.Started().Input)
			}
			h.OnRetry(retried)
			return program(h)
		}
	}
	for name, program := range r.orchestrators {
		r.orchestrators[name] = observed(program)
	}
	for name, program := range r.builtIn {
		r.builtIn[name] = observed(program)
	}
	for _, all := range r.versions {
		for i := range all {
			all[i].program = observed(all[i].program)
		}
	}
	for name, code := range r.entities {
		code.around = append([]EntityInterceptor{func(next OperationHandler) OperationHandler {
			return func(e *EntityContext, input history.Payload) (history.Payload, error) {
				began(operationStep(name, e.operation), input)
				return next(e, input)
			}
		}}, code.around...)
	}
}

// compoundCall implements [internalapi.CompoundCall].
type compoundCall struct {
	o     *Orchestration
	first *future
}

func (c *compoundCall) Corrected(patch string) bool { return c.o.h.Rules().Corrected(patch) }

func (c *compoundCall) TakeOver(attempt any) (repeated bool) {
	f := attempt.(Awaitable).of(c.o)
	if c.first = cmp.Or(c.first, f); f.check != nil && f.check.Cause == history.OutcomeUnknown {
		f.withdrawCheck()
	}
	return f.err == nil && !f.trail.last.left.IsZero()
}

func (c *compoundCall) OnlyReads(f any) { f.(Awaitable).of(c.o).noEffect = true }

func (c *compoundCall) MayHaveActed(err error) error {
	if !c.o.hasOldRules() {
		c.first.askForCheck(history.OutcomeUnknown)
	}
	return withoutNotBegun(err)
}
