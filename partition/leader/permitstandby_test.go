package leader

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/suspicion"
)

func TestStandbyPermitWaitsForItsTurnAtASlot(t *testing.T) {
	withPermitRigs(t, func(b *permitRig) {
		b.setRoom("step", 0)
		b.start("urgent", steps(1, 2, "")...)
		b.start("plain", steps(3, 0, "")...)
		b.start("a", withLimiter("", steps(2, 1, ""))...)
		b.wants("", "1/×2 on standby")
		granted := time.Now()
		b.answer("", PermitAnswer{Rates: permitRates, Granted: granted, Permits: []Permit{{1, "", []int64{10, 10}, true}}}, nil)
		b.pass(StandbyLife / 2)
		b.expect("urgent#0 a#0")
		if got := b.settled(); len(got) != 1 || got[0].Used.Sub(granted) < StandbyLife/2 {
			b.t.Errorf("after a use: settled %v", got)
		}
		b.pass(StandbyLife / 2)
		if got := b.settled(); !slices.Equal(got, []SettledPermit{{Granted: granted, Cost: 10, Standby: true}}) {
			b.t.Errorf("after the expiry: settled %v", got)
		}
		b.expect("plain#0")
	})
}

func TestPermitQueueWithdrawsUnmetDemands(t *testing.T) {
	withPermitRig(t, Config{}, func(b *permitRig) {
		b.start("a", withLimiter("", steps(3, 0, ""))...)
		b.takeCalls()
		b.terminate(ref("a"))
		b.answer("", PermitAnswer{Rates: permitRates}, nil)
		if calls := b.takeCalls(); len(calls) != 1 || len(calls[0].Demands) > 0 {
			t.Errorf("sent %+v", calls)
		}
	})
}

// closedWarden admits no trial until it is opened.
type closedWarden struct {
	suspicion.Warden
	open atomic.Bool
}

func (*closedWarden) Crash(string) time.Time { return time.Time{} }
func (*closedWarden) Level(history.Work) int { return 0 }

func (w *closedWarden) Admit(suspicion.Attempt) (node, program string, ok bool) {
	return "n", "", w.open.Load()
}

func TestSuspectUsesNoOldPermit(t *testing.T) {
	var w closedWarden
	withPermitRig(t, Config{Warden: &w}, func(b *permitRig) {
		b.start("a", withLimiter("", steps(1, 0, ""))...)
		b.leader.loop.instances.loaded[ref("a")].attempts[0].row.Losses.Level = suspicion.Suspect
		granted := b.grant("", rank{}, 1, "")
		b.pass(time.Minute)
		w.open.Store(true)
		b.setRoom("step", 1)
		if got := b.settled(); len(b.begun()) > 0 || !slices.Equal(got, []SettledPermit{{Granted: granted, Cost: 10}}) {
			b.t.Fatalf("began %v, settled %v", b.begun(), got)
		}
		b.grant("", rank{}, 1, "a#0")
	})
}
