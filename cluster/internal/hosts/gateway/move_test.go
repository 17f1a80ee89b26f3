package gateway

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/quota"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

func TestWorkerStaysIfAMoveWouldDisturbIt(t *testing.T) {
	hooks := Hooks{Ended: func(contract.ActivityResult, <-chan struct{}) {}}
	hold := func(attempts int32) func(*Gateway, *link) {
		return func(g *Gateway, l *link) {
			for id := range attempts {
				g.lease(l, leaseTask(id, "a", 0), hooks).end(false) // its result waits to be recorded
			}
		}
	}
	useRate := func(_ *Gateway, l *link) {
		l.room.limits["b"] = &activityLimit{perWorker: quota.Limit{Count: 1, Per: time.Minute}}
		l.refillRates(time.Now())
		l.room.limits["b"].Tokens--
	}
	for name, c := range map[string]struct {
		prepare func(*Gateway, *link)
		moves   bool
	}{
		"it can claim its attempts": {hold(workerwire.MaxClaims), true},
		"it cannot claim them all":  {hold(workerwire.MaxClaims + 1), false},
		"a turn runs":               {func(_ *Gateway, l *link) { l.calls++ }, false},
		"it has used a rate":        {useRate, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := leaseGateway(t)
				w := connectLeaseWorker(t, g, "h", "w")
				id := g.Workers()[0].ID
				g.mu.Lock()
				c.prepare(g, g.links[id])
				g.mu.Unlock()
				g.Move(t.Context(), id, "n2:1")
				synctest.Wait()
				if moved := len(w.ended) > 0; moved != c.moves {
					t.Fatalf("moved is %v", moved)
				}
				if c.moves {
					if moved, _ := errors.AsType[workerconn.Moved](<-w.ended); moved.To != "n2:1" {
						t.Errorf("it was sent to %q", moved.To)
					}
				} else if _, refusal := g.Take(leaseTask(-1, "a", 0), hooks, "n1", nil); refusal != 0 {
					t.Errorf("it has stayed, but gets no attempts: %v", refusal)
				}
			})
		})
	}
}
