package reprise

import (
	"reflect"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// decodeForKey lets the key of a step follow from the value of its input, if the codec may encode that differently each time.
func decodeForKey(from Sender, decision history.Body, in reflect.Type) {
	if o, ok := from.(*Orchestration); ok && o.registry.codec != JSON && o.h.Keys().DerivesKeys() {
		o.h.KeptSteps().CompareInput(decision, comparerOf(o, in))
	}
}

func init() {
	internalapi.NewKey = func(orchestration any, request []byte) (string, func()) {
		o := orchestration.(*Orchestration)
		if key, ok := o.h.Keys().NewKey(request, comparerOf(o, reflect.TypeFor[Raw]())); ok {
			return uuid(slices.Clone(key[:]), 8), func() { o.h.Keys().RepeatKey(key) }
		}
		return o.NewID(), nil
	}
}
