package leader

import (
	"context"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

func TestRunParkedForAFormatLevelGoesOn(t *testing.T) {
	for _, newLeader := range []bool{false, true} {
		n, level := newSmallNode(t, "a"), history.NewestLevel-1
		n.loop.cfg.Programs = func(string) []string { return []string{""} }
		n.loop.cfg.FormatLevel = func() int { return level }
		in, err := n.loop.instances.load(ref("a"))
		n.must(err)
		in.messages = append(in.messages, newMessage(n.now, &history.EventRaised{Name: "end"}))
		n.must(n.loop.parking.parkUntilRoom(in, &noRoomError{partition.BelowLevel, "it needs a newer format level"}))
		n.settle()
		n.expect("before", n.state("a"), "Running needs-upgrade")
		if level++; newLeader {
			n.loop.parking.belowLevel = false
			n.must(n.loop.parking.recover())
		}
		n.settle()
		n.expect("at the new level", n.state("a"), "Completed []")
	}
}

// rolledBack runs entities with a release that is older than each writer of a state, until that is back.
type rolledBack struct{ back bool }

func (r *rolledBack) Operations(_ context.Context, req contract.EntityRequest) (history.Batch, error) {
	if req.Writer != 0 && !r.back {
		unfit := &history.UnfitError{Kind: history.UnfitSecondChoice, Failure: &history.Failure{Message: "unknown field"}}
		return history.Batch{}, &contract.OlderReleaseError{UnfitError: unfit}
	}
	return history.Batch{State: append(history.Payload("+"), req.State...), Writer: 2, Results: make([]history.OperationResult, 1)}, nil
}

func TestEntityWaitsForItsReleaseWithoutEnd(t *testing.T) {
	const id = "@account@a"
	n, code := newSmallNode(t), &rolledBack{}
	n.loop.cfg.Entities, n.loop.cfg.Programs = code, func(string) []string { return []string{""} }
	expect := func(when, state string, waits bool) {
		t.Helper()
		in, err := n.loop.instances.load(ref(id))
		n.must(err)
		got, err := partition.ReadState(&n.loop.state, in.addr, in.record)
		n.must(err)
		n.expect("state "+when, string(got), state)
		n.expect("waits "+when, in.record.Parked.AwaitsRelease(), waits)
	}
	for range 2 {
		n.must(n.do(id, &signalCommand{Entity: ref(id), Operation: "add"}))
	}
	expect("after the rollback", "+", true)
	for range 2 {
		n.now = n.now.Add(365 * 24 * time.Hour)
		n.settle()
		expect("a year later", "+", true)
		n.must(n.loop.entityWaits.recover()) // as a new leader does
	}
	code.back = true
	n.must(n.loop.parking.bindingsChanged())
	n.settle()
	expect("when the release is back", "++", false)
}
