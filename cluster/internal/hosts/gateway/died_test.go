package gateway

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/workerwire"
)

func TestABlockedWorkerDiesButOneThatStopsDoesNot(t *testing.T) {
	for _, blocked := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g := leaseGateway(t)
			g.cfg.StillConnected = func(context.Context, *history.Worker) bool { return false }
			w, ended := connectLeaseWorker(t, g, "h", "w"), make(chan contract.ActivityResult, 1)
			g.Take(leaseTask(1, "a", 1), Hooks{Ended: func(r contract.ActivityResult, _ <-chan struct{}) { ended <- r }}, "n1", nil)
			l, o := g.links[g.Workers()[0].ID], offerOf("w", "0.6")
			o.About.Revision, o.About.Stopping, o.About.Blocked = 2, true, blocked
			w.say(workerwire.NoteOffer, o)
			l.conn.Close(errors.New("closed"))
			if r := <-ended; r.WorkerDied != blocked || g.died(l) != blocked {
				t.Errorf("blocked: %v; a death for its attempt: %v, for its turns: %v", blocked, r.WorkerDied, g.died(l))
			}
		})
	}
}
