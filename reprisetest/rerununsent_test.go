//go:build long

package reprisetest_test

import (
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// The new answer changes the input of a step, which is held back. The code cancels it, and the run is terminated. A further
// rewind must not take that step for an old one, which --run-again would let pass the step that is in force.
func TestHeldStepThatWasCanceledStaysNew(t *testing.T) {
	steps := map[string]func(o *reprise.Orchestration, in string) (string, error){
		"pay":          func(o *reprise.Orchestration, in string) (string, error) { return bureauPay.Call(o, in) },
		"bureau.child": func(o *reprise.Orchestration, in string) (string, error) { return bureauChild.Call(o, in) },
	}
	for name, step := range steps {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
					answer, err := bureauAsk.Call(o, "q")
					if err != nil {
						return "", err
					}
					return step(o, answer)
				})
				effect, deliver := "pay", ""
				if name != "pay" {
					effect, deliver = "ask", " deliver "+name
				}
				d.is(d.start(), "2", "ask(q) "+effect+"(1)")
				d.is(d.rewind("ask"+deliver), "parked", "ask(q)")
				succeeds(t, client.Cancel(t.Context(), d.Client(), "order"))
				d.is(d.rewind(" run-again "+name), "parked", "")
				d.is(d.Client().Terminate(t.Context(), "order", nil), "Terminated", "")
				d.is(d.rewind(" run-again "+name), "parked", "")
				d.is(d.rewind(" keep-result "+name), "2", "")
			})
		})
	}
}
