package reprisetest_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
)

// saleBesideSection fails while another coroutine is in a critical section, which then takes a step.
func saleBesideSection[Price any](o *reprise.Orchestration, price Price) (err error) {
	o.Go(func(o *reprise.Orchestration) {
		_ = reprise.Critical(o, reprise.Lock(fareTill), func(*reprise.Section) error {
			slept := o.Sleep(5 * time.Second)
			_, err := payFare.Call(o, "paid")
			return errors.Join(slept, err, o.Sleep(time.Minute))
		})
	})
	var saga reprise.Saga
	defer saga.Compensate(o, &err)
	_, err = reprise.Step(o, &saga, reprise.NewActivity[Price, int]("charge"), reprise.NewOrchestrator[Price, int]("refund"), price).Await(o)
	return errors.Join(err, errors.New("sold out"))
}

func TestUndoThatWaitsForASectionDropsNoField(t *testing.T) {
	type withFee struct{ Amount, Fee int }
	synctest.Test(t, func(t *testing.T) {
		var deployed atomic.Bool
		r, _ := marina(newRules, func(o *reprise.Orchestration, _ int) error {
			//reprisevet:ignore it stands for a deployment
			if deployed.Load() {
				return saleBesideSection(o, struct{ Amount int }{10})
			}
			return saleBesideSection(o, withFee{10, 5})
		})
		reprise.Bind(r, payFare, reprise.NoOutput(payingFare))
		reprise.Bind(r, reprise.NewActivity[withFee, int]("charge"), func(context.Context, withFee) (int, error) { return 0, nil })
		reprise.Bind(r, reprise.NewOrchestrator[withFee, int]("refund"), func(*reprise.Orchestration, withFee) (int, error) { return 0, nil })
		n := reprisetest.Start(t, r, reprisetest.MayPark())
		if _, err := client.Run(t.Context(), n.Client(), boatTrip, 0, client.WithID("trip")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Second) // simulated; the undo waits
		deployed.Store(true)
		n.Crash()
		time.Sleep(3 * time.Minute) // simulated; the section ends
		if in, err := n.Client().Status(t.Context(), "trip"); err != nil || !strings.Contains(in.Parked, `"Fee"`) {
			t.Errorf("it is %v, and parked for %q, %v; want it parked for the field", in.Status, in.Parked, err)
		}
	})
}
