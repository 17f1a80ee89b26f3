//go:build long

package reprisetest_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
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
				revive := client.RewindOptions{Guard: backTo(" run-again " + name), Undone: history.Undone("").AllowRepeats()}
				d.is(d.Client().RewindWith(t.Context(), "order", revive), "parked", "")
				d.is(d.rewind(" keep-result "+name), "2", "")
			})
		})
	}
}

// The code hedges a new step while that is held back, and the operator lets it fail. It keeps that failure through a
// further rewind. After a third one it is still new, so --run-again must not let it pass the payment that is in force.
func TestNewStepThatKeptItsFailureStaysNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			answer, err := bureauAsk.Call(o, "q")
			if err != nil {
				return "", err
			}
			slow := bureauSend.Start(o, "slow")
			if answer == "1" {
				_, err := slow.Await(o)
				paid, payErr := bureauPay.Call(o, answer)
				return paid, errors.Join(err, payErr)
			}
			payment := bureauPay.Start(o, answer)
			if _, err := bureauApprove.Await(o); err != nil {
				return "", err
			}
			if _, err := reprise.Race(o, payment, bureauAsk.Start(o, "hedge")); err != nil {
				return "", err
			}
			_, err = slow.Await(o)
			return "", errors.Join(err, o.Sleep(time.Hour))
		})
		terminate := func() error { return d.Client().Terminate(t.Context(), "order", nil) }
		again := func(words string) error {
			return d.Client().RewindWith(t.Context(), "order", client.RewindOptions{Undone: history.Undone("").AllowRepeats(), Guard: backTo(words)})
		}
		d.is(d.start(), "Running", "ask(q) send(slow)")
		time.Sleep(5 * time.Minute) // simulated
		d.is(nil, "3", "pay(1)")
		d.is(d.rewind("ask redo send run-again send"), "Running", "ask(q) send(slow)")
		d.is(client.Raise(t.Context(), d.Client(), "order", bureauApprove, "ok"), "Running", "")
		time.Sleep(5 * time.Minute) // simulated
		d.is(nil, "parked", "")
		d.is(d.rewind(" keep-failure pay"), "Running", "")
		d.is(terminate(), "Terminated", "")
		d.is(again("send redo send run-again send keep-failure pay deliver approve"), "Running", "send(slow)")
		time.Sleep(5 * time.Minute) // simulated
		d.is(terminate(), "Terminated", "")
		d.is(again("pay run-again pay"), "parked", "")
	})
}
