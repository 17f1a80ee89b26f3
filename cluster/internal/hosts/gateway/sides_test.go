package gateway

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// The directory shows the newer connection while the old one is removed, and does not change again.
func TestNewerOfferAtTheStartOfTheGraceEndsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := leaseGateway(t)
		g.cfg.StillConnected = func(context.Context, *history.Worker) bool { return true }
		w := connectLeaseWorker(t, g, "h", "w")
		o := workerwire.Offer{Name: "w", About: history.GoWorker{Process: "w", Code: "1", Revision: 2, Sides: []history.SideConnection{{ID: "s", Node: "n2"}}}}
		o.Names[history.ActivityWork], o.Limits[history.ActivityWork] = []string{"a", "b"}, 8
		w.say(workerwire.NoteOffer, o)
		ended := make(chan struct{})
		if le, _ := g.Take(leaseTask(1, "a", 1), Hooks{Ended: func(contract.ActivityResult, <-chan struct{}) { close(ended) }}, "n1", nil); le == nil {
			t.Fatal("no lease")
		}
		g.cfg.Changed = func() {
			g.SeeWorkers([]history.Worker{{ID: "new", Hub: "h", Go: &history.GoWorker{Process: "w", Revision: 3}}})
		}
		began := time.Now()
		g.links[g.Workers()[0].ID].conn.Close(errors.New("closed"))
		if <-ended; time.Since(began) > workerwire.ReconnectGrace {
			t.Errorf("the old lease stays for %v", time.Since(began))
		}
	})
}

// The worker without side connections may be the one that cannot read the input. It always has room.
func TestUnreadInputMayTakeADetour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := leaseGateway(t)
		connectLeaseWorker(t, g, "h", "plain")
		o := workerwire.Offer{Name: "sided", About: history.GoWorker{Process: "sided", Code: "1", Revision: 2, Sides: []history.SideConnection{{ID: "s", Node: "n2", Slots: 4}}}}
		o.Names[history.ActivityWork], o.Limits[history.ActivityWork] = []string{"a", "b"}, 8
		connectLeaseWorker(t, g, "h", "sided").say(workerwire.NoteOffer, o)
		g.mu.Lock()
		defer g.mu.Unlock()
		for _, unread := range []bool{false, true} {
			detours := 0
			for range 100 {
				if l, _, _ := g.rooms.hubs["h"].choose(need{activity: "a", function: "a", unread: unread, from: "n2"}, time.Now()); l.worker.Name == "sided" {
					detours++
				}
			}
			if detours > 0 != unread {
				t.Errorf("%d of 100 attempts take a detour; their input was unread: %v", detours, unread)
			}
		}
	})
}
