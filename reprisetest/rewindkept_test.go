//go:build long

package reprisetest_test

import (
	"cmp"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// A bad fix fails before the invoice. The run must not end there, or a later rewind would not know of the invoice.
func TestBadFixLosesNoKeptStepBehindAWait(t *testing.T) {
	card := reprise.NewEvent[string]("card")
	underEachRules(t, func(t *testing.T, start starter, rules rules) {
		var fixes atomic.Int32
		w := newKioskIn(rules.registry(), t, mayPark(start), func(o *reprise.Orchestration, s *reprise.Saga) error {
			if _, err := reprise.Step(o, s, kioskDo, kioskUndo, "seat").Await(o); err != nil {
				return err
			}
			means, _ := reprise.WithTimeout(o, time.Minute, card.Receive(o))
			if fixes.Load() == 1 {
				return errors.New("another bug")
			}
			if err := kioskAdd.Signal(o, kioskBook.Key("a"), cmp.Or(means, "slow invoice")); err != nil {
				return err
			}
			if fixes.Load() == 0 {
				return errors.New("a bug")
			}
			return o.Sleep(time.Minute)
		})
		_, err := client.Run(t.Context(), w.Client(), kioskOrder, reprise.None{}, client.WithID("order"))
		time.Sleep(time.Hour) // of simulated time, in which the signal arrives
		w.ends("order", err, history.Failed, "seat -seat slow invoice")
		fixes.Add(1)
		w.parks(w.rewind(history.KeepUndone), "")
		fixes.Add(1)
		w.killCode()
		w.ends("order", nil, history.Completed, "")
	})
}
