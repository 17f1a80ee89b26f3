//go:build long

package patterns

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

func patched(o *reprise.Orchestration, order Order) (Receipt, error) {
	if o.Patched("notify-first") {
		if _, err := Notify.Call(o, order); err != nil { // a new activity
			return Receipt{}, err
		}
	}
	return Charge.Call(o, order)
}

func repaired(o *reprise.Orchestration, order Order) (Receipt, error) {
	err := o.WithTimerName("cooling-off").Sleep(2 * time.Hour)
	if err != nil {
		return Receipt{}, err
	}
	if o.Recorded(Notify) || o.Patched("notify-first") {
		if _, err := Notify.Call(o, order); err != nil {
			return Receipt{}, err
		}
	}
	return Charge.Call(o, order)
}

func TestPatches(t *testing.T) {
	for _, release := range []func(*reprise.Orchestration, Order) (Receipt, error){patched, repaired} {
		exploretest.Run(t, func(x *exploretest.Trial) {
			_, ok := exploretest.Execute(x, program(x, release), lamp)
			x.Sequence(ok, "notify", "card.charge")
			paid(x, ok)
		})
	}
}
