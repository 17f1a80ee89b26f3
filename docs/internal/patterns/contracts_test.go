//go:build long

package patterns

import (
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

type (
	Order struct {
		Item  string
		Cents int
	}
	Receipt struct{ Text string }
	none    = reprise.None
)

var Charge = reprise.NewActivity[Order, Receipt]("card.charge")

var (
	Refund   = reprise.NewActivity[Order, none]("card.refund", reprise.Retry(20, time.Second))
	Ship     = reprise.NewActivity[Order, none]("parcel.ship", reprise.Retry(5, time.Second))
	Notify   = reprise.NewActivity[Order, none]("notify")
	Approved = reprise.NewEvent[bool]("approved")

	ErrDeclined = reprise.NewError("declined", "the order was not approved")

	lamp = Order{"lamp", 100}
)

// program binds an orchestrator, and lets the activities above write to the ledger.
func program[In, Out any](x *exploretest.Trial, fn func(*reprise.Orchestration, In) (Out, error)) reprise.Orchestrator[In, Out] {
	exploretest.Effect(x, Charge, Receipt{"paid"})
	for _, a := range []reprise.Activity[Order, none]{Refund, Ship, Notify} {
		exploretest.Effect(x, a, none{})
	}
	return exploretest.Program(x, fn)
}

// paid checks that the card is charged if that is wanted, and otherwise not without a word.
func paid(x *exploretest.Trial, wanted bool) {
	x.Helper()
	x.Settled(wanted, "card.charge", "card.charge", "card.refund")
}

// shipped is [paid] for the parcel.
func shipped(x *exploretest.Trial, wanted bool) {
	x.Helper()
	x.Settled(wanted, "parcel.ship", "parcel.ship", "")
}

// update waits, and sends an update without waiting for the reply.
func update(x *exploretest.Trial, after time.Duration, u reprise.Update[int, int], in int) <-chan error {
	time.Sleep(after)
	reply := make(chan error, 1)
	go func() {
		_, err := client.Update(x.Context(), x.Client, exploretest.ID, u, in)
		reply <- err
	}()
	return reply
}
