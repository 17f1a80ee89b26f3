package reprise

import (
	"bytes"
	"reflect"
	"sync"
	"weak"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/fields"
)

// entityState is one version of the state of an entity. It has its encoding, its value, or both. A missing one is added
// when it is needed; otherwise a version never changes. So to undo an operation is to go back to the version before.
//
// Only JSON can do without the encoding, because only there [fields.Plan.Copy] knows what a trip through the codec
// would give. Operations then get copies of the value, and a run encodes only its last version.
type entityState struct {
	data history.Payload
	// value points to what decoding gives. No operation ever sees it, and a copy of it is equal to it.
	value any
	// own says that this code has written the version, and so knows all its fields.
	own bool
}

func (s *entityState) exists() bool { return s.data != nil || s.value != nil }

// copyingPlan returns the plan of a state that is stored as JSON, and otherwise nil.
func copyingPlan[State any](c Codec) *fields.Plan {
	switch any(new(State)).(type) {
	case *None, *Raw, *Outcome: // they bypass the codec
		return nil
	}
	if isCustom(c) {
		return nil
	}
	return fields.PlanOf(reflect.TypeFor[State]())
}

// copy returns what encode and decode would make of a state, or nil if only they can tell.
func (c *EntityCode) copy(value any) any {
	if c.plan == nil {
		return nil
	}
	return c.plan.Copy(value, history.MaxStateBytes-envelope.Overhead)
}

// payload returns the encoding of a state; nil if it does not exist.
func (c *EntityCode) payload(s *entityState) (_ history.Payload, err error) {
	if s.data == nil && s.value != nil {
		s.data, err = c.encode(s.value)
	}
	return s.data, err
}

// recentStates saves the next run of an entity from decoding what the last one has left. It holds its states weakly, so
// they need no memory budget: each collection of garbage takes them. It is safe for concurrent use.
type recentStates struct {
	mu     sync.Mutex // guards states
	states map[entityAddress]weak.Pointer[entityState]
}

type entityAddress struct {
	hub history.TaskHub
	id  history.InstanceID
}

const (
	minRecentBytes  = 2 << 10 // a smaller state is decoded about as fast as it is remembered
	maxRecentStates = 1024
)

// find returns the version that has these bytes. Only the caller uses it.
func (r *recentStates) find(at entityAddress, data history.Payload) *entityState {
	if len(data) >= minRecentBytes {
		r.mu.Lock()
		known := r.states[at].Value()
		r.mu.Unlock()
		if known != nil && bytes.Equal(known.data, data) {
			return &entityState{data: data, value: known.value, own: known.own}
		}
	}
	return &entityState{data: data}
}

// add notes the last version of a run. It does not matter whether that is ever recorded.
func (r *recentStates) add(at entityAddress, s entityState) {
	if s.value == nil || len(s.data) < minRecentBytes {
		return
	}
	known := weak.Make(&entityState{data: bytes.Clone(s.data), value: s.value, own: s.own}) // others own the bytes
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.states == nil || len(r.states) >= maxRecentStates {
		r.states = make(map[entityAddress]weak.Pointer[entityState])
	}
	r.states[at] = known
}
