//go:build long

package reprisetest_test

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// A bad fix fails before the invoice, which so leaves the history. A redo would then take the late card as well.
func TestSecondRewindMindsAKeptStepBehindAWait(t *testing.T) {
	card := reprise.NewEvent[string]("card")
	reserve := reprise.NewActivity[string, reprise.None]("reserve")
	for _, second := range []history.Undone{history.RedoUndone, history.KeepUndone} {
		t.Run(string(second), func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var fixes atomic.Int32
				r := reprise.NewRegistry(reprise.Recommended())
				reprise.Bind(r, reserve, func(context.Context, string) (reprise.None, error) { return reprise.None{}, nil })
				w := newKioskIn(r, t, start, func(o *reprise.Orchestration, s *reprise.Saga) error {
					if _, err := reprise.Step(o, s, reserve, kioskUndo, "seat").Await(o); err != nil {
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
				w.ends("order", err, history.Failed, "-seat slow invoice")
				fixes.Add(1)
				w.ends("order", w.rewind(history.KeepUndone), history.Failed, "-seat")
				fixes.Add(1)
				if err = w.rewind(second); second == history.KeepUndone { // it repeats no wait
					w.ends("order", err, history.Completed, "")
					return
				}
				if err == nil { // shows what was doubled
					w.ends("order", client.Raise(t.Context(), w.Client(), "order", card, "card"), history.Completed, "")
				}
				w.refused(err, "another step in its place")
				w.ends("order", w.rewind(second.AllowRepeats()), history.Completed, "")
			})
		})
	}
}
