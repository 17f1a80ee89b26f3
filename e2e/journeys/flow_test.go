//go:build long

package journeys

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

var (
	tracking = reprise.NewQueue("tracking", reprise.PerKey(2), reprise.InAll(200))
	carrier  = reprise.NewLimiter("carrier", reprise.AtMost(5000, time.Hour), reprise.Burst(50), reprise.Units(400_000, time.Hour))

	// The input of both is the key of the limiter.
	quote = reprise.NewOrchestrator[string, none]("order.quote")
	price = reprise.NewActivity[string, none]("carrier.price", reprise.Uses(carrier), reprise.Cost(2000), reprise.Retry(2, time.Second))
)

// overdrawn is the account that the carrier refuses.
const overdrawn = "globex"

func bindQuotes(r *reprise.Registry) {
	reprise.Bind(r, quote, func(o *reprise.Orchestration, key string) (none, error) {
		return price.Call(o, key, reprise.LimiterKey(key))
	})
	reprise.Bind(r, price, func(_ context.Context, key string) (none, error) {
		if key == overdrawn {
			return none{}, reprise.HoldAll(reprise.NewError("refused", "status 429 Too Many Requests"), time.Hour)
		}
		return none{}, nil
	})
}

// enqueue starts runs that keep their place until they are approved. Their IDs are the key and a number from 1 on.
func (s *shop) enqueue(key string, runs int) {
	for i := range runs {
		_, err := client.Run(s.t.Context(), s.client, listen, 1, client.WithID(history.InstanceID(fmt.Sprint(key, "-", i+1))), client.InQueue(tracking, key))
		must(s.t, err)
	}
}

// congest fills the queue, and has the carrier close the limiter for one key.
func (s *shop) congest() {
	s.enqueue("acme", 5)
	s.enqueue("initech", 1)
	begin(s, quote, "quote-8", "acme", "Completed")
	begin(s, quote, "quote-9", overdrawn, "429")
	eventually(s.t, "the limiter is closed", func() (bool, any) {
		d, err := s.client.Limiters().Get(s.t.Context(), history.LimiterQuery{Limiter: carrier.Name(), Key: new(overdrawn)})
		return err == nil && d.KeyStates[0].Hold != nil, fmt.Sprint(d, err)
	})
	begin(s, quote, "quote-10", overdrawn, "closed until")
}

// A person stops a queue and a limiter, and lets both go on. The pages of another node follow.
func TestPauseQueueAndHoldLimiter(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	s.enqueue("acme", 3)
	other := browse(t, s.Nodes[1].ConsoleURL()+"queue?name=tracking")
	other.sees("#counts", "2 running", "1 waiting")
	stayed := other.stays()
	b := other.another(s.url("queues"))
	b.click("#row-tracking a")
	confirm := func(button, consequence string) {
		t.Helper()
		b.sees(button, "…")
		b.click(button)
		b.sees("#consequences", consequence)
		b.click("#confirm")
	}
	confirm("#do-pause", "No run gets a place")
	other.sees("#status", "Paused")
	s.approve("acme-1")
	other.sees("#counts", "1 running", "1 waiting")
	confirm("#do-resume", "get places again")
	other.sees("#counts", "2 running", "0 waiting")
	b.sees("#do-pause", "Pause")
	stayed()

	begin(s, quote, "quote-1", "acme", "Completed")
	other.open(s.Nodes[1].ConsoleURL() + "limiter?name=carrier")
	stayed = other.stays()
	b.open(s.url("limiters"))
	b.click("#row-carrier a")
	confirm("#do-hold", "No attempt gets a permit")
	other.sees("#hold", "Closed until somebody opens it")
	begin(s, quote, "quote-2", "acme", "closed until")
	other.sees("#counts", "1 waiting")
	confirm("#do-open", "get permits again")
	other.sees("#row-acme", "Open", "2 of 5000/1h")
	other.sees("#counts", "0 waiting")
	begin(s, quote, "quote-3", overdrawn, "429")
	other.sees("#status", "Open", "1 key closed")
	stayed()
}
