//go:build long

package temporal

import "github.com/reprise-run/reprise"

var Remind = reprise.NewOrchestrator[string, reprise.None]("customer.remind")

func placeAll(o *reprise.Orchestration, orders []Order) ([]string, error) {
	reminder := Remind.Start(o, "ada")
	defer reminder.Cancel(o) // as with the policy REQUEST_CANCEL

	return reprise.Map(o, orders, reprise.Limit(10),
		func(o *reprise.Orchestration, order Order) reprise.Future[string] { return Place.Start(o, order) })
}
