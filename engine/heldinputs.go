package engine

import (
	"bytes"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/delta"
)

// A saga holds a recorded input until it ends. If each step sends a growing conversation, whole copies would grow with
// its square. So an input is held as a difference from the one before it, as in the store.

// maxHeldLinks bounds the differences that are undone for one input.
const maxHeldLinks = 256

// heldInput is a recorded input.
type heldInput struct {
	data        []byte // whole, or the difference from base
	base        *heldInput
	size, links int
}

// heldInputs makes the held inputs of an execution's sagas.
type heldInputs struct {
	newest map[string]newestInput // by the name of the step
	bytes  int64
}

type newestInput struct {
	held  *heldInput
	whole []byte
}

// HeldBytes returns the memory that is taken for recorded inputs which the code no longer computes.
func (x *Execution) HeldBytes() int64 { return x.inputs.held.bytes + x.inputs.displaced.bytes }

// hold copies an input, which may be a part of a page of the history. A nil s shares and counts nothing.
func (s *heldInputs) hold(name string, input history.Payload) *heldInput {
	whole := bytes.Clone(input)
	held := &heldInput{data: whole, size: len(whole)}
	if s == nil {
		return held
	}
	if len(whole) >= smallInputBytes {
		before := s.newest[name]
		if before.held != nil && before.held.links < maxHeldLinks {
			if diff, _ := delta.Diff(before.whole, whole, len(whole)/2); diff != nil {
				held.data, held.base, held.links = diff, before.held, before.held.links+1
			}
		}
		if s.newest == nil {
			s.newest = make(map[string]newestInput)
		}
		s.newest[name] = newestInput{held, whole}
		s.bytes += int64(max(len(whole)-len(before.whole), 0))
	}
	s.bytes += int64(len(held.data))
	return held
}

func (in *heldInput) whole() (history.Payload, error) {
	if in.base == nil {
		return in.data, nil
	}
	x := delta.NewExpansion(in.size)
	for ; in.base != nil; in = in.base {
		if err := x.Add(in.data); err != nil {
			return nil, err
		}
	}
	return x.Finish(in.data)
}
