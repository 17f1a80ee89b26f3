//go:build long

package sim

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/reprise-run/reprise/history"
)

// action is the kind of an operation on an instance ID.
type action string

const (
	actStart     action = "start"
	actTerminate action = "terminate"
	actStatus    action = "status"
	actSuspend   action = "suspend"
	actResume    action = "resume"
	actRestart   action = "restart"
	actPurge     action = "purge"
)

// asked is the input of an operation on an instance ID.
type asked struct {
	action    action
	execution history.ExecutionID // that a start or a restart would create
}

// answered is the output of an operation.
type answered struct {
	// unknown: the client got no answer, so the operation may have been done, or may still be done later.
	unknown bool
	nothing bool    // the cluster could not do it yet, and has done nothing
	refused bool    // the instance has not ended
	missing bool    // there is no such instance
	saw     idState // the answer to a status
}

// idState is the state of an instance ID.
type idState struct {
	execution history.ExecutionID // empty: never started, or purged
	ended     bool
	suspended bool
}

// do is the sequential specification of an instance ID (G2, G10): it returns the state after an operation,
// and the right answer. These instances never end by themselves.
func (s idState) do(in asked) (idState, answered) {
	live := s.execution != "" && !s.ended
	switch in.action {
	case actStart, actRestart, actPurge:
		if live {
			return s, answered{refused: true}
		}
	}
	if s.execution == "" && in.action != actStart {
		return s, answered{missing: true}
	}
	switch in.action {
	case actStart, actRestart:
		s = idState{execution: in.execution}
	case actPurge:
		s = idState{}
	case actTerminate:
		s.ended, s.suspended = true, false
	case actSuspend:
		s.suspended = live
	case actResume:
		s.suspended = false
	case actStatus:
		return s, answered{saw: s}
	}
	return s, answered{}
}

// idModel is the specification for the checker.
//
// An operation with an unknown outcome has no end time, so the checker may order it last. The model
// accepts it anywhere and applies its effect if it can have one.
var idModel = porcupine.Model{
	Init: func() any { return idState{} },
	Step: func(state, input, output any) (bool, any) {
		next, right := state.(idState).do(input.(asked))
		out := output.(answered)
		return out.unknown || out == right, next
	},
	DescribeOperation: func(input, output any) string {
		in, out := input.(asked), output.(answered)
		return fmt.Sprintf("%s(%.6s) -> %+v", in.action, in.execution, out)
	},
}

// register records the operations on one instance ID.
type register struct {
	mu         sync.Mutex // guards all below
	begin      time.Time
	operations []porcupine.Operation
}

// maxRegisterOperations bounds the operations on an ID, because the checker's work grows exponentially.
const maxRegisterOperations = 20

// call records the start of an operation and returns a function that records its end. It returns nil if
// the ID already has maxRegisterOperations.
func (r *register) call(client int, in asked) func(answered) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.operations) >= maxRegisterOperations {
		return nil
	}
	i := len(r.operations)
	r.operations = append(r.operations, porcupine.Operation{
		ClientId: client, Input: in, Call: time.Since(r.begin).Nanoseconds(),
		Output: answered{unknown: true}, Return: math.MaxInt64,
	})
	return func(out answered) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.operations[i].Output = out
		if !out.unknown {
			r.operations[i].Return = time.Since(r.begin).Nanoseconds()
		}
	}
}

// check returns "" if the operations are linearizable. Otherwise it lists them.
func (r *register) check() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Each operation gets its own client. A client can have only one operation at a time, and those
	// with an unknown outcome never end.
	operations := slices.DeleteFunc(slices.Clone(r.operations), func(o porcupine.Operation) bool {
		out := o.Output.(answered)
		return out.nothing || out.unknown && o.Input.(asked).action == actStatus // it proves nothing
	})
	for i := range operations {
		operations[i].ClientId = i
	}
	if porcupine.CheckOperations(idModel, operations) {
		return ""
	}
	text := ""
	for _, o := range operations {
		text += fmt.Sprintf("  [%d, %d] %s\n", o.Call, o.Return, idModel.DescribeOperation(o.Input, o.Output))
	}
	return text
}
