package reprise

import (
	"reflect"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/inputs"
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
