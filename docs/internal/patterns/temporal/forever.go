//go:build long

package temporal

import (
	"time"

	"github.com/reprise-run/reprise"
)

var Subscribe = reprise.NewOrchestrator[Order, reprise.None]("subscription")

func subscribe(o *reprise.Orchestration, order Order) (none reprise.None, err error) {
	for !o.ShouldContinueAsNew() {
		if _, err := Charge.Call(o, order); err != nil {
			return none, err
		}
		if o.Patched("ship-monthly") { // GetVersion
			if _, err := Ship.Call(o, order); err != nil {
				return none, err
			}
		}
		if err := o.WithTimerName("month").Sleep(30 * 24 * time.Hour); err != nil {
			return none, err
		}
	}
	return none, Subscribe.ContinueAsNew(o, order)
}
