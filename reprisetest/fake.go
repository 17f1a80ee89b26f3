package reprisetest

import (
	"slices"
	"sync"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// Fake makes the node run fn for an activity, an orchestrator or an operation, in place of the function that the
// registry binds, if any. A function of the wrong type does not compile.
//
//	reprisetest.Start(t, registry, reprisetest.Fake(Charge, func(context.Context, Order) (Receipt, error) {
//		return Receipt{"paid"}, nil
//	}))
//
// The registry does not change, so parallel tests can share it. Its codec, interceptors and limits apply to fn, and so
// do the options of the descriptor. An orchestrator without a version stands for all its versions. Of two fakes for
// one function, the later one counts.
//
// The fake of an activity also runs for local calls. The fake of an orchestrator is replayed like a real one, so
// count its calls with [Inputs], not in a variable.
func Fake[F any](d reprise.Descriptor[F], fn F) Option {
	return func(o *options) {
		o.fakes = append(o.fakes, func(r *reprise.Registry) { internalapi.Replace(r, d, func() { reprise.Bind(r, d, fn) }) })
	}
}

// fake replaces a function in a copy of a registry.
type fake func(*reprise.Registry)

// faked returns a copy of the registry that has the fakes, and records its steps and panics.
func (n *Node) faked(registry *reprise.Registry) *reprise.Registry {
	r := internalapi.CopyRegistry(registry).(*reprise.Registry)
	for _, replace := range n.options.fakes {
		replace(r)
	}
	internalapi.Observe(r, n.steps.add, n.panics.retried)
	return r.WrapActivities(n.panics.around)
}

// Steps returns the names of the functions that have begun so far, real or fake, in that order: each run of an
// orchestrator, each attempt of an activity, and each operation, as "entity@operation" in lower case. Replays do not
// count, but a function that runs again after a crash does.
//
// If the test has had more than 64 MiB of inputs, Steps and [Inputs] fail it.
func (n *Node) Steps() (names []string) {
	n.t.Helper()
	for _, s := range n.recorded() {
		names = append(names, s.Name)
	}
	return names
}

// Inputs returns the inputs of the [Node.Steps] of an activity, or of an orchestrator in all its versions.
func Inputs[C, In, Out any](n *Node, d reprise.Descriptor[func(C, In) (Out, error)]) []In {
	n.t.Helper()
	return inputs[In](n, internalapi.StepOf(d))
}

// OperationInputs is [Inputs] for an operation, on all entities of its kind.
func OperationInputs[State, In, Out any](n *Node, op reprise.Operation[State, In, Out]) []In {
	n.t.Helper()
	return inputs[In](n, internalapi.StepOf(op))
}

func inputs[In any](n *Node, of internalapi.Step) (all []In) {
	n.t.Helper()
	for _, s := range n.recorded() {
		if s.Step != of {
			continue
		}
		in, err := reprise.DecodePayload[In](n.registry.Codec(), "input of "+s.Name, s.input)
		if err != nil {
			n.t.Fatalf("reprisetest: %v", err)
		}
		all = append(all, in)
	}
	return all
}

// recorded returns all steps so far, or fails the test.
func (n *Node) recorded() []step {
	n.t.Helper()
	n.steps.mu.Lock()
	defer n.steps.mu.Unlock()
	if n.steps.bytes > maxRecordBytes {
		n.t.Fatalf("reprisetest: the steps of this test take more than %d MiB, so they were not kept; collect what you need in a fake", maxRecordBytes>>20)
	}
	return n.steps.all
}

// maxRecordBytes bounds the steps that a node keeps. Each counts with its input, and stepBytes.
const maxRecordBytes, stepBytes = 64 << 20, 64

// steps is the record of the functions that have begun. It is safe for concurrent use.
type steps struct {
	mu    sync.Mutex // guards the fields below
	all   []step     // only grows, or becomes nil
	bytes int64
}

type step struct {
	internalapi.Step
	input history.Payload
}

func (s *steps) add(of internalapi.Step, input history.Payload) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bytes += int64(stepBytes + len(input)); s.bytes > maxRecordBytes {
		s.all = nil
		return
	}
	s.all = append(s.all, step{of, slices.Clone(input)})
}
