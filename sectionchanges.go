package reprise

import (
	"errors"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// A critical section that fails is not rolled back: it may have paid out through an activity, or a saga may undo its
// steps, and a rollback would then make money. Instead, each entity that it has changed is a [looseEnd]. The entity
// says whether an operation has changed its state, so a section may read and then give up.

// change is the first operation with which a section has changed an entity.
type change struct {
	*looseEnd
	began moment
}

// watchChange returns the callback for an attempt of an operation. s is nil outside of a section.
func (f *future) watchChange(s *Section, entity history.InstanceID, settled func(*engine.Promise)) func(*engine.Promise) {
	if f.o.hasOldRules() || s == nil && len(f.o.halfDone) == 0 {
		return settled
	}
	after := f.by.lastError
	return func(p *engine.Promise) {
		switch {
		case p.Failure != nil, s != nil && !p.Changed:
		case f.o.scope.inUndo():
			f.o.undoChange(s, entity)
		case s != nil:
			s.noteChange(entity, f, after)
		}
		settled(p)
	}
}

// noteChange is called when an operation has changed an entity. after is the last error that its caller had got, or nil.
// A change that answers an error of the section is a repair by hand, or a record of the failure.
func (s *Section) noteChange(entity history.InstanceID, f *future, after *seenError) {
	if after == nil || after.at < s.entered.born {
		after = &seenError{}
	}
	if first, changed := s.changes[entity]; changed {
		if first.began < after.at {
			first.tie()
			delete(s.changes, entity)
		}
		return
	}
	if s.changes == nil {
		s.changes = make(map[history.InstanceID]change)
	}
	o, id := s.o, f.taskID
	s.changes[entity] = change{began: f.born, looseEnd: s.scope.addLooseEnd(func(end ending) {
		namedAlready := s.cut || errors.As(end.err, new(*CompensationError))
		if end.err == nil || namedAlready || end.passesOn(after.err) || f.isExempt() {
			return
		}
		if o.halfDone == nil {
			o.halfDone = make(map[history.InstanceID][]*check)
		}
		o.halfDone[entity] = append(o.halfDone[entity], o.nameLooseEnd(f.what, id, history.NotUndone))
	})}
}

// undoChange is called when the undo of a saga reaches an entity: in the section s that has changed it, or after a
// section that has failed. s may be nil.
func (r *running) undoChange(s *Section, entity history.InstanceID) {
	if s != nil && s.changes[entity].looseEnd != nil {
		s.changes[entity].tie()
		delete(s.changes, entity)
	} else if named := r.halfDone[entity]; len(named) > 0 {
		r.withdraw(named[len(named)-1])
		r.halfDone[entity] = named[:len(named)-1]
	}
}
