package ordinary

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
)

func TestRewindForgetsNoCleanup(t *testing.T) {
	for _, how := range []string{"message", "local", "activity"} {
		t.Run(how, func(t *testing.T) {
			simulated(t, func(t *testing.T, r *registry) {
				effects := bindStory(r)
				var repaired atomic.Bool
				//reprisevet:ignore repaired stands for a new release
				order := orchestrator(r, "order", func(o *orch, _ none) (none, error) {
					_ = steps(o, "lease")
					o.Background(func(o *orch) {
						_ = o.WaitUntilCanceled()
						_ = o.Shielded(func(o *orch) error {
							switch how {
							case "local":
								return errorOf(Undo.Call(o, "lease", reprise.Local()))
							case "activity":
								return errorOf(Undo.Call(o, "lease"))
							}
							return reprise.NewEvent[none]("free").Send(o, "next", none{})
						})
					})
					if _ = o.Sleep(time.Second); !repaired.Load() {
						return none{}, errors.New("a bug")
					}
					return none{}, steps(o, "write")
				})
				c := start(t, r)
				run(t, c, order, "a", none{})
				time.Sleep(time.Minute)
				repaired.Store(true)
				before := fmt.Sprint(effects.all())
				must(t, c.Rewind(t.Context(), "a", ""))
				time.Sleep(time.Minute)
				expect(t, "parked", strings.HasPrefix(stateOf(t, c), "parked"), "true")
				expect(t, "effects", effects.all(), before)
			})
		})
	}
}

func TestCleanupMayGiveUpACall(t *testing.T) {
	simulated(t, story{code: func(o *orch) error {
		return errors.Join(o.Sleep(time.Hour), o.Shielded(func(o *orch) error {
			return errorOf(reprise.Race(o, o.Timer(time.Second), Unbound.Start(o, "mail")))
		}))
	}, meanwhile: cancels, end: "Canceled 2s canceled"}.run)
}

func TestCleanupMayReturnTheCancellation(t *testing.T) {
	after := func(work reprise.Activity[string, none], cleanup reprise.Activity[string, none]) func(*orch) error {
		return func(o *orch) error {
			_, canceled := work.Call(o, "work")
			return o.Shielded(func(o *orch) error {
				return errors.Join(canceled, errorOf(reprise.WithTimeout(o, time.Second, cleanup.Start(o, "mail"))))
			})
		}
	}
	tell(t, map[string]story{
		"beside its timeout":         {code: after(Unbound, Unbound), meanwhile: cancels, end: "Failed 2s canceled+timeout"},
		"of a call that never began": {code: after(Unbound, Quick), meanwhile: cancels, end: "Canceled 1s canceled", effects: "mail"},
		"of a call that was running": {
			code: after(Heeding, Quick), meanwhile: cancels, end: "Canceled 1s canceled+outcome_unknown", effects: "mail",
			toCheck: `the outcome of activity "heeding" is unknown`,
		},
	})
}
