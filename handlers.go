package reprise

import (
	"reflect"
	"slices"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// The handler and the check of an update end with their scope. Then those of an outer scope apply again.

// scoped has the functions that scopes have set for each update, the newest last.
type scoped[F any] map[string][]scopedFunc[F]

type scopedFunc[F any] struct {
	scope *scope
	fn    F
}

// set reports whether the scope had no function for the name.
func (m *scoped[F]) set(name string, s *scope, fn F) (isNew bool) {
	if *m == nil {
		*m = scoped[F]{}
	}
	isNew = !slices.ContainsFunc((*m)[name], func(f scopedFunc[F]) bool { return f.scope == s })
	m.remove(name, s)
	(*m)[name] = append((*m)[name], scopedFunc[F]{s, fn})
	return isNew
}

func (m scoped[F]) remove(name string, s *scope) {
	m[name] = slices.DeleteFunc(m[name], func(f scopedFunc[F]) bool { return f.scope == s || f.scope.exited })
}

func (m scoped[F]) newest(name string) (fn F, ok bool) {
	for _, f := range slices.Backward(m[name]) {
		if !f.scope.exited {
			return f.fn, true
		}
	}
	return fn, false
}

// owner returns o for a handler or a check. These end with their block or section, and not with the coroutine that sets them.
func (o *Orchestration) owner() *Orchestration {
	return o.in(o.here().scope.find(func(s *scope) bool { return s.branch == nil }))
}

func (o *Orchestration) checkUpdates(name string, check engine.ReadOnlyHandler) {
	if o.hasOldRules() {
		o.h.Updates().CheckUpdates(name, check)
		return
	}
	o.h.Updates().CheckUpdates(name, func(input history.Payload) (history.Payload, *history.Failure) {
		if check, ok := o.validators.newest(name); ok {
			return check(input)
		}
		return nil, nil
	})
	o.validators.set(name, o.owner().scope, check)
}

func (o *Orchestration) handleUpdates(name, what string, in, out reflect.Type, fn func(history.Payload) (history.Payload, *history.Failure)) {
	o = o.owner()
	handle := func(asked *engine.Update) {
		if o.refusesMisfit(asked, what, in) {
			return
		}
		b := o.newBranch(nil)
		o.accept(b, acceptedMessage{what: what, update: true})
		o.runBranch(b, func() {
			result, failure := fn(asked.Input)
			if failure == nil && b.refusedStep != nil { // a handler cannot await its step
				result, failure = nil, FailureOf(o.codec, b.refusedStep)
			}
			o.reply(asked, out, result, failure)
		})
	}
	install := func() { o.h.Updates().HandleUpdatesUntil(name, o.scope.passedDeadline(), handle) }
	if install(); o.hasOldRules() {
		return
	}
	if o.updateHandlers.set(name, o.scope, install) {
		o.scope.handlers = append(o.scope.handlers, func() { o.removeHandler(name) })
	}
	if o.scope.whyNoMessage() != nil {
		o.scope.removeHandlers()
	}
}

func (o *Orchestration) removeHandler(name string) {
	o.updateHandlers.remove(name, o.scope)
	if installOuter, ok := o.updateHandlers.newest(name); ok {
		installOuter()
	} else {
		o.h.Updates().RemoveHandler(name)
	}
}
