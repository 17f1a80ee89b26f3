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

// A canceled run fails if a step that began as cleanup has failed, however the code passes that error on.
func TestOnlyAFailedStepOfTheCleanupFailsACanceledRun(t *testing.T) {
	type step = func(*orch) error
	sleep := func(o *orch) error { return o.Sleep(2 * time.Second) } // outlasts the cancellation
	hang := func(o *orch) error { return errorOf(Unbound.Call(o, "")) }
	limited := func(fn step) step { return func(o *orch) error { return o.Within(10*time.Second, fn) } }
	both := func(a, b step) step { return func(o *orch) error { return errors.Join(a(o), b(o)) } }
	declined := func(o *orch) error { return errorOf(Declining.Call(o, "")) }
	giveUp := func(o *orch) error { return errorOf(reprise.WithTimeout(o, 10*time.Second, Unbound.Start(o, ""))) }
	clean := func(o *orch) error { return o.Sleep(0) }
	inSection := func(fn step) step {
		return func(o *orch) error {
			return reprise.Critical(o, reprise.Lock(purse), func(*reprise.Section) error { return fn(o) })
		}
	}
	deposit := reprise.NewOperation[int, none](reprise.NewEntity[int]("purse"), "deposit")
	stories := map[string]story{}
	for name, c := range map[string]struct {
		work, shielded step
		end            string
	}{
		"declined":                {nil, both(sleep, declined), "Failed 12s canceled+declined"},
		"WithTimeout":             {nil, both(sleep, giveUp), "Failed 12s canceled+timeout"},
		"Within":                  {nil, both(sleep, limited(hang)), "Failed 12s canceled+timeout"},
		"an earlier Within":       {nil, limited(both(sleep, hang)), "Failed 10s canceled+timeout"},
		"a condition":             {sleep, limited(func(o *orch) error { return o.WaitUntil(func() bool { return false }) }), "Failed 11s canceled+timeout"},
		"a refused call":          {sleep, inSection(func(o *orch) error { return errorOf(deposit.Call(o, purse, 1)) }), "Failed 1s canceled"},
		"a refused signal":        {sleep, inSection(func(o *orch) error { return deposit.Signal(o, purse, 1) }), "Failed 1s canceled"},
		"a refused section":       {sleep, inSection(inSection(clean)), "Failed 1s canceled"},
		"earlier call, declined":  {nil, declined, "Canceled 10s canceled+declined"},
		"earlier call, given up":  {nil, giveUp, "Canceled 10s canceled+timeout"},
		"earlier call, in Within": {nil, limited(hang), "Canceled 10s canceled+timeout"},
		"an error of the code":    {sleep, func(*orch) error { return errors.New("not released") }, "Canceled 1s canceled"},
		"a timeout of the work": {func(o *orch) error {
			return errors.Join(o.Within(time.Second/4, func(o *orch) error { return errors.Join(hang(o), o.Shielded(clean)) }), sleep(o))
		}, clean, "Canceled 1s canceled+timeout"},
	} {
		for _, inside := range []bool{false, true} {
			stories[fmt.Sprint(name, ", joined inside ", inside)] = story{code: func(o *orch) (err error) {
				if c.work != nil {
					err = c.work(o)
				}
				if !inside {
					return errors.Join(err, o.Shielded(c.shielded), o.Canceled())
				}
				return o.Shielded(func(inner *orch) error { return errors.Join(err, c.shielded(inner), o.Canceled()) })
			}, meanwhile: cancels, end: c.end}
		}
	}
	tell(t, stories)
}
