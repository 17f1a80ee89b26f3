package leader

import (
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Without that mark, release 0.6 rewinds a child whose parent has refunded it, and was then purged.
func TestPreviousReleaseAssumesASagaAboveEachChild(t *testing.T) {
	for level, stored := range map[int]bool{history.RerunLevel - 1: true, history.RerunLevel: false} {
		n := newSmallNode(t)
		n.loop.cfg.FormatLevel = func() int { return level }
		m := newMessage(n.now, &history.ExecutionStarted{Name: "collect", ExecutionID: "c1", Parent: &history.ParentInstance{Instance: "order", Execution: "o1"}})
		n.must(n.loop.episodes.delivery.deliver(&partition.OutboxMessage{Hub: ref("kid").Hub, From: "order", To: "kid", Event: m.Event}, m))
		n.expect("in the record", m.to.record.BelowSaga, stored)
		n.expect("in the status", describe(m.to.ref, m.to.record).BelowSaga, true)
	}
}
