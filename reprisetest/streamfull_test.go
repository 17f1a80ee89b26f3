//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// Under old rules, the cluster ends the run without its code. A rewind lets the saga end whole or undone, and pays once.
func TestRewindEndsASagaThatHasOverfilledItsStreams(t *testing.T) {
	address := reprise.NewEvent[string]("address")
	for name, c := range map[string]struct {
		options []reprise.ActivityOption
		waits   bool // for an event, which the refused turn takes
		broken  []string
		status  history.Status
		effects string
	}{
		"whole":            {status: history.Completed, effects: "ship"},
		"undone":           {broken: []string{"ship"}, status: history.Failed, effects: "-pay"},
		"after an event":   {waits: true, status: history.Completed, effects: "ship"},
		"after local work": {options: []reprise.ActivityOption{reprise.Local()}, status: history.Completed, effects: "ship"},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var streams atomic.Int32 // a change stands for a deployment
				streams.Store(history.MaxStreams + 1)
				w := newKioskIn(oldRules.registry(), t, start, func(o *reprise.Orchestration, s *reprise.Saga) error {
					_, err := reprise.Step(o, s, kioskDo.With(c.options...), kioskUndo, "pay").Await(o)
					if c.waits && err == nil {
						_, err = reprise.WithTimeout(o, time.Hour, address.Receive(o))
					}
					for i := range streams.Load() {
						err = errors.Join(err, reprise.NewStream[string](fmt.Sprint("s", i)).Publish(o, "paid"))
					}
					_, lost := kioskDo.Call(o, "ship")
					return errors.Join(err, lost)
				}, c.broken...)
				_, err := client.Run(t.Context(), w.Client(), kioskOrder, reprise.None{}, client.WithID("order"))
				if c.waits {
					time.Sleep(time.Minute) // of simulated time, so that the event gets a turn of its own
					err = errors.Join(err, client.Raise(t.Context(), w.Client(), "order", address, "home"))
				}
				w.ends("order", err, history.Failed, "pay")
				streams.Store(1)
				w.ends("order", w.rewind(""), c.status, c.effects)
			})
		})
	}
}
