package reprise

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/engine"
)

// scope is a part of an orchestration that is canceled together. It is a block, for which the code has an
// [Orchestration], or a part of one: a branch or a critical section. A scope stays in its parent while it has work.
type scope struct {
	parent *scope // nil for the outermost scope
	block  *scope // itself, unless it is a part
	born   moment
	opener *branch
	// One of these is set in a part.
	branch  *branch
	section *Section

	shielded, background bool
	// undoes is set in the shielded scope in which a saga undoes steps.
	undoes bool
	// cleanup is true if its timeout is that of a cleanup: the scope around it cleaned up when it or one of its steps began.
	cleanup bool
	// continued is set in the outermost scope by ContinueAsNew. Its input would not show what coroutines take later.
	continued bool
	// exited is true once its function has returned.
	exited bool
	// finishing is set once its function has succeeded, while work is left.
	finishing *finishing
	err       *CanceledError
	canceled  engine.Bell
	// cause is why this very scope was canceled. The code learns it when the scope returns.
	cause error
	// expired is the deadline of a scope that began after it.
	expired *time.Time

	// pending has the futures that are not done, and those of events and updates that the
	// orchestrator has not looked at. inner has the scopes inside this one.
	pending map[*future]moment
	inner   map[*scope]moment
	// calls counts those of the scope and of the scopes inside it.
	calls int
	// handlers remove the update handlers of the scope.
	handlers []func()
	// looseEnds is only filled in a block or a section.
	looseEnds map[*looseEnd]moment
}

func newScope(parent *scope, opener *branch) *scope {
	s := &scope{parent: parent, born: nextMoment(), opener: opener, cleanup: parent.cleansUp()}
	s.block = s
	s.attach()
	return s
}

func (s *scope) newPart(opener *branch) *scope {
	part := newScope(s, opener)
	part.block, part.err = s.block, s.err
	return part
}

// here returns o for the running branch: if that is in a part of the block of o, it acts in this part.
func (o *Orchestration) here() *Orchestration {
	for s := o.branch().scope; s != nil && s != o.scope; s = s.parent {
		if s.block == o.scope {
			return &Orchestration{o.running, s, o.timerName}
		}
	}
	return o
}

// in returns the orchestration of another scope.
func (r *running) in(s *scope) *Orchestration { return &Orchestration{running: r, scope: s} }

// attach puts the scope into its parent, because it has work.
func (s *scope) attach() {
	for ; s.parent != nil && s.parent.inner[s] == 0; s = s.parent {
		if s.parent.inner == nil {
			s.parent.inner = make(map[*scope]moment)
		}
		s.parent.inner[s] = s.born
	}
}

// add adds a future that is not done.
func (s *scope) add(f *future) {
	if s.pending == nil {
		s.pending = make(map[*future]moment)
	}
	s.pending[f] = f.born
	s.attach()
}

func (s *scope) remove(f *future) {
	delete(s.pending, f)
	s.prune()
}

// exit notes that the function of the scope has returned.
func (s *scope) exit() {
	s.exited = true
	s.prune()
}

func (s *scope) prune() {
	for ; s.parent != nil && s.isOver(); s = s.parent {
		delete(s.parent.inner, s)
	}
}

func (s *scope) isEmpty() bool { return len(s.pending) == 0 && len(s.inner) == 0 }
func (s *scope) isOver() bool  { return s.exited && s.isEmpty() }

// find returns the innermost scope that matches, from s outward, or nil.
func (s *scope) find(matches func(*scope) bool) *scope {
	for s != nil && !matches(s) {
		s = s.parent
	}
	return s
}

func (s *scope) isIn(outer *scope) bool {
	return s.find(func(s *scope) bool { return s == outer }) != nil
}

func (s *scope) inBackground() bool {
	return s.find(func(s *scope) bool { return s.background }) != nil
}

func (s *scope) inBackgroundOf(block *scope) bool {
	return s.find(func(s *scope) bool { return s.background || s == block }) != block
}

// inCanceled reports whether the scope or one around it is canceled, also behind a shield or a section.
func (s *scope) inCanceled() bool { return s.find(func(s *scope) bool { return s.err != nil }) != nil }

func (s *scope) inUndo() bool { return s.find(func(s *scope) bool { return s.undoes }) != nil }

func (s *scope) shield() *scope { return s.find(func(s *scope) bool { return s.shielded }) }

// cleansUp reports whether a step that begins now is cleanup: it is shielded, and follows a cancellation or is part of an undo.
func (s *scope) cleansUp() bool {
	return s.shield() != nil && s.find(func(s *scope) bool { return s.err != nil || s.undoes }) != nil
}

// cancel cancels the futures of the scope and then the scopes inside it, oldest first.
func (s *scope) cancel(err *CanceledError) {
	if s.err != nil {
		return
	}
	s.err = err
	s.canceled.Ring()
	s.removeHandlers()
	for _, f := range byAge(s.pending) {
		f.endWithScope(err)
	}
	for _, inner := range byAge(s.inner) {
		inner.cancelFromOutside(err)
	}
}

func (s *scope) cancelFromOutside(err *CanceledError) {
	switch {
	case s.section != nil:
		s.section.cancelAfterGrace(err)
	case !s.shielded:
		s.cancel(err)
	}
}

func (s *scope) removeHandlers() {
	for len(s.handlers) > 0 {
		next(&s.handlers)()
	}
}

// byAge returns the keys in creation order.
func byAge[K comparable](m map[K]moment) []K {
	if len(m) == 0 {
		return nil
	}
	return slices.SortedFunc(maps.Keys(m), func(a, b K) int { return cmp.Compare(m[a], m[b]) })
}
