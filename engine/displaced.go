package engine

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// maxDisplacedBytes bounds what an execution remembers of the steps whose inputs a release has changed. That is enough for
// about 10,000 of them. Later ones are only compared with those.
const maxDisplacedBytes = 4 << 20

// maxAlike bounds the inputs that are found by one part, and so the cost of a search.
const maxAlike = 64

// displaced has the recorded steps for which the code has computed other values.
type displaced struct {
	groups map[stepGroup]*displacedInputs
	bytes  int64
	// wholeBytes counts the inputs of [InputChecks.needsWhole].
	wholeBytes int
	lists      receivedLists
}

// stepGroup names the steps that a replay could mistake for each other.
type stepGroup struct {
	history.Intent
	undoes bool
}

// displacedInputs has what the history says about those steps, and what the code has asked for instead.
type displacedInputs struct{ recorded, asked inputIndex }

// inputIndex has each input under one of the parts in which it differs from its counterpart.
type inputIndex map[part][]*displacedInput

type part struct{ path, value uint64 }

type displacedInput struct {
	parts []part
	id    int32
	event int // its index in the history
}

// add remembers both inputs of a step.
func (d *displaced) add(group stepGroup, id int32, event int, recorded, asked parts) {
	if d.bytes >= maxDisplacedBytes {
		return
	}
	g := d.groups[group]
	if g == nil {
		if d.groups == nil {
			d.groups = make(map[stepGroup]*displacedInputs)
		}
		g = &displacedInputs{inputIndex{}, inputIndex{}}
		d.groups[group] = g
		d.bytes += int64(512 + len(group.Name) + len(group.Target))
	}
	d.bytes += g.recorded.add(id, event, recorded, asked) + g.asked.add(id, event, asked, recorded)
}

// add returns the memory that it has taken.
func (index inputIndex) add(id int32, event int, input, counterpart parts) (bytes int64) {
	if index.find(input) != nil {
		return 0
	}
	in := &displacedInput{id: id, event: event, parts: make([]part, 0, len(input))}
	key, rivals := part{}, maxAlike
	for path, value := range input {
		p := part{path, value}
		in.parts = append(in.parts, p)
		if n := len(index[p]); counterpart[path] != value && (n < rivals || n == rivals && path < key.path) {
			key, rivals = p, n
		}
	}
	if rivals == maxAlike {
		return 0
	}
	index[key] = append(index[key], in)
	return int64(128 + 16*len(in.parts))
}

// find returns the oldest input of which this one has all parts, or nil.
func (index inputIndex) find(input parts) (oldest *displacedInput) {
	lacks := func(p part) bool { return input[p.path] != p.value }
	for path, value := range input {
		for _, in := range index[part{path, value}] {
			if (oldest == nil || in.event < oldest.event) && !slices.ContainsFunc(in.parts, lacks) {
				oldest = in
			}
		}
	}
	return oldest
}
