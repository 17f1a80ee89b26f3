package leader

import (
	"errors"
	"fmt"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// The owner of the queue is in partition 8, and answers only one start.
func TestTentativeStartsAreBounded(t *testing.T) {
	s := newOwnerStepper(t)
	start := func(n int) *request {
		q := s.start(fmt.Sprint("run-", n), "seq:1")
		r := q.command.(*startCommand)
		r.Queue, r.Input = queueOf("runs.k"), make(history.Payload, maxTentativeBytes/4)
		s.settle(q)
		return q
	}
	wantError := func(q *request, want error) {
		t.Helper()
		if len(q.done) == 0 {
			t.Fatalf("no answer, want %v", want)
		}
		if err := (<-q.done).err; !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	first, sameID := start(0), start(0)
	s.expect("answers within the bound", len(first.done)+len(sameID.done)+len(start(1).done)+len(start(2).done), 0)
	wantError(start(3), api.ErrOverloaded)
	s.expect("asks", s.grants(), uint64(3))

	s.loop.cfg.PartitionOf = func(history.Slot) uint32 { return 9 }
	s.expect("answers if another partition has the queue", len(start(4).done), 0)
	s.loop.cfg.PartitionOf = func(history.Slot) uint32 { return 8 }

	refusal := farGrant("run-0", "runs.k", 1).(*history.QueueMessage)
	refusal.Op, refusal.Failure = history.QueueRefuse, &history.Failure{Type: history.FailureQueueFull}
	m := partition.OutboxMessage{Hub: history.DefaultTaskHub, From: history.QueueOwner("runs"), To: "run-0", Event: history.Event{ID: history.NoID, Body: refusal}}
	s.settle(&laneDelivery{LaneRun: LaneRun{From: 8, To: 7, First: 1, Messages: [][]byte{m.Encode()}}, done: func(LaneAnswer, error) {}})
	wantError(first, api.ErrQueueFull)
	wantError(sameID, api.ErrQueueFull)
	s.expect("answers when there is room again", len(start(3).done), 0)
	s.expect("asks", s.grants(), uint64(4))
}

// A leader has asked for a start, and died. The client repeats the request, and the key has only one place.
func TestRepeatedStartTakesItsTicketOver(t *testing.T) {
	s := newStepper(t)
	s.loop.cfg.Transport, s.loop.cfg.PartitionOf = lostRuns{}, func(history.Slot) uint32 { return 8 }
	owner := &ownerStepper{stepper: s}
	for _, execution := range []history.ExecutionID{"first", "second"} {
		s.loop.instances.tentative = tentativeStarts{} // all that a new leader lacks
		q := s.start("a", "seq:1")
		r := q.command.(*startCommand)
		q.identity, r.Execution, r.Queue = api.RequestIdentity{ID: "request", Sent: s.now}, execution, queueOf("runs.k.1.refuse")
		owner.settle(q)
	}
	for n := range uint64(2) {
		row, err := partition.ReadOutboxMessage(state.Applied{Reader: s.log.db}, 7, 8, n+1)
		s.expect("error", err, nil)
		m, err := partition.DecodeOutboxMessage(row)
		s.expect("error", err, nil)
		ask := m.Event.Body.(*history.QueueMessage)
		fx, err := partition.ApplyQueueMessage(nil, &s.loop.state, s.loop.queueOwners.address(m.Hub, "runs"), m.From, ask, s.now)
		s.expect("error", err, nil)
		answer := fx.Messages[0].Event.Body.(*history.QueueMessage)
		s.expect("answer", answer.Op, history.QueueGrant)
		s.expect("number of the ticket", answer.Ticket.Number, n+1)
	}
}

// The activities of a run take turns by the key of its queue, unless they have a key of their own.
func TestQueueKeyIsTheFairnessKey(t *testing.T) {
	withQueueRig(t, Config{}, func(b *queueRig) {
		for _, run := range [][3]string{{"a", "acme", ""}, {"b", "acme", ""}, {"c", "other", ""}, {"d", "acme", "own"}} {
			b.locked(func() { b.plans[ref(run[0]).ID] = steps(1, 0, run[2]) })
			_, err := b.leader.Start(b.t.Context(), api.StartRequest{Instance: ref(run[0]), Name: "plan", Execution: "x", Queue: queueOf("runs." + run[1] + ".9")})
			b.must(err)
		}
		b.expect("a#0 c#0 d#0 b#0")
	})
}
