package ordinary

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise"
)

// The function decides how its run ends. An undo that fails in a coroutine is named, whenever that happens.
func TestUndoFailsInACoroutine(t *testing.T) {
	extra := func(o *orch) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err := reprise.Step(o, &saga, Quick, Declining, "extra").Await(o); err != nil {
			return err
		}
		return failAfter(o, 30*time.Second)
	}
	shipsAfter := func(d time.Duration, end func(*orch) error) func(*orch) error {
		return inSaga(func(o *orch, _ *reprise.Saga) error {
			o.Go(func(o *orch) { _ = extra(o) }) // the status has its error
			if err := o.Sleep(d); err != nil {
				return err
			}
			if err := say(o, "ship"); err != nil {
				return err
			}
			return end(o)
		})
	}
	succeeds := func(*orch) error { return nil }
	continues := func(o *orch) error { return Story.ContinueAsNew(o, 1) }
	addsLate := func(o *orch) error {
		var saga reprise.Saga
		err := error(ErrDeclined)
		o.Go(func(o *orch) {
			_ = o.Sleep(time.Hour) // until the return
			saga.Add("gift", func(*orch) error { return ErrDeclined })
		})
		saga.Add("nothing", succeeds)
		saga.Compensate(o, &err)
		return say(o, "ship")
	}
	const done, named = "pay extra ship", `activity "quick" may not have been undone`
	tell(t, map[string]story{
		"before the return":        {code: shipsAfter(time.Minute, succeeds), end: "Completed 1m0s", effects: done, toCheck: named},
		"after the return":         {code: shipsAfter(5*time.Second, succeeds), end: "Completed 15s", effects: done, toCheck: named},
		"for a step that was late": {code: addsLate, end: "Completed 0s", effects: "ship", toCheck: "gift may not have been undone"},
		"after a continue-as-new": {
			code: shipsAfter(5*time.Second, continues),
			end:  "Completed 15s", effects: done, toCheck: `activity "quick" of an earlier execution may not have been undone`,
		},
		"after a failure": {
			code: shipsAfter(5*time.Second, func(*orch) error { return ErrDeclined }),
			end:  "Failed 15s outcome_unknown+declined", effects: done + " -pay", toCheck: named,
		},
		"after a continue-as-new that is canceled": {
			code: shipsAfter(time.Second/2, continues), meanwhile: cancels,
			end: "Failed 11s canceled+declined", effects: done, toCheck: named,
		},
	})
}
