package ordinary

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise"
)

// holdPurse is in a critical section for a time.
func holdPurse(o *orch, d time.Duration) error {
	return reprise.Critical(o, reprise.Lock(purse), func(*reprise.Section) error { return o.Sleep(d) })
}

func TestUndoWaitsForTheSectionOfAnotherCoroutine(t *testing.T) {
	deposit := reprise.NewOperation[int, none](reprise.NewEntity[int]("purse"), "deposit")
	call := func(o *orch) error { return errorOf(deposit.Call(o, purse, 1)) }
	// beside fails after a second, while an older coroutine enters one section after the other.
	beside := func(section time.Duration, undo func(*orch) error) func(*orch) error {
		return func(o *orch) (err error) {
			o.Go(func(o *orch) {
				for holdPurse(o, section) == nil {
				}
			})
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			saga.OnFailure(o, "the sale", func(o *orch) error {
				if err := undo(o); err != nil {
					return err
				}
				return say(o, "undone")
			})
			return failAfter(o, time.Second)
		}
	}
	undone := func(undo func(*orch) error) story {
		return story{code: beside(5*time.Second, undo), end: "Failed 10s declined", effects: "undone"}
	}
	tell(t, map[string]story{
		"call":    undone(call),
		"signal":  undone(func(o *orch) error { return deposit.Signal(o, purse, 1) }),
		"child":   undone(func(o *orch) error { return errorOf(Story.Call(o, 1)) }),
		"section": undone(func(o *orch) error { return holdPurse(o, 0) }),
		"endless": {
			code: beside(day, call), end: "Failed 10m31s outcome_unknown+declined",
			toCheck: "the sale was not undone the critical section over @purse@ann was canceled before it had finished",
		},
	})
}
