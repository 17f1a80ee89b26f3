package reprise

import (
	"reflect"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/fields"
	"github.com/reprise-run/reprise/internal/sameinput"
)

// Inputs describes the input types of the bound activities and orchestrators. By them, nodes keep a call away from
// code that would drop a field of its input. It also describes the events and updates that the process has declared.
func (r *Registry) Inputs() history.Inputs {
	r.mu.Lock()
	defer r.mu.Unlock()
	return history.Inputs{
		Activities: fields.Bounded(r.inputs.Activities), Orchestrators: fields.Bounded(r.inputs.Orchestrators), Queues: r.declaredQueues(),
		Messages: declaredMessages.Describe(!isCustom(r.codec)), Checked: true, Encrypts: envelope.Encrypts(r.codec),
	}
}

func describeInput(r *Registry, in reflect.Type) string {
	switch in {
	case reflect.TypeFor[None]():
		return fields.None
	case reflect.TypeFor[Raw]():
		return fields.Any
	}
	return fields.Describe(in, !isCustom(r.codec))
}

// compareInput lets a rewind or a replay recognize the decision that the sender is about to make by the value of its input.
func compareInput(from Sender, decision history.Body, in reflect.Type) {
	decodeForKey(from, decision, in)
	if o, ok := from.(*Orchestration); ok && o.h.InputChecks().NeedsComparer(decision) {
		o.h.KeptSteps().CompareInput(decision, comparerOf(o, in))
	}
}

// reply answers an update. A rewind recognizes the reply by the value of its result.
func (o *Orchestration) reply(u *engine.Update, out reflect.Type, result history.Payload, failure *history.Failure) {
	if o.h.KeptSteps().MayRepeat() {
		u.Results = comparerOf(o, out)
	}
	o.h.Updates().Reply(u, result, failure)
}

func comparerOf(o *Orchestration, in reflect.Type) sameinput.Comparer {
	c := sameinput.Comparer{In: in, Codec: codecs.Unseen(o.codec), JSON: JSON}
	switch in {
	case reflect.TypeFor[None](), reflect.TypeFor[Raw](), reflect.TypeFor[Outcome]():
		c.Uncoded = true
	}
	return c
}
