package reprise

import (
	"reflect"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/inputs"
	"github.com/reprise-run/reprise/internal/sameinput"
)

// Inputs describes the input types of the bound activities and orchestrators. By them, nodes keep a call away from
// code that would drop a field of its input.
func (r *Registry) Inputs() history.Inputs {
	r.mu.Lock()
	defer r.mu.Unlock()
	return history.Inputs{Activities: inputs.Bounded(r.inputs.Activities), Orchestrators: inputs.Bounded(r.inputs.Orchestrators), Checked: r.recommended}
}

func describeInput[In any](r *Registry) string {
	switch any((*In)(nil)).(type) {
	case *None:
		return inputs.None
	case *Raw:
		return inputs.Any
	}
	return inputs.Describe(reflect.TypeFor[In](), !isCustom(r.codec))
}

// compareInput lets a rewind recognize the decision that the sender is about to make by the value of its input.
func compareInput[In any](from Sender, decision history.Body) {
	if o, ok := from.(*Orchestration); ok && o.h.MayRepeat() {
		o.h.CompareInput(decision, comparerOf[In](o))
	}
}

func comparerOf[In any](o *Orchestration) sameinput.Comparer {
	c := sameinput.Comparer{In: reflect.TypeFor[In](), Codec: codecs.Unseen(o.codec), JSON: JSON}
	switch any((*In)(nil)).(type) {
	case *None, *Raw, *Outcome:
		c.Uncoded = true
	}
	return c
}
