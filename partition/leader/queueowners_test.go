package leader

import (
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// lostRuns is a transport that never answers.
type lostRuns struct{}

func (lostRuns) Send(LaneRun, func(LaneAnswer, error)) {}

// ownerStepper leads a partition that owns queues. Their runs are in partition 8.
type ownerStepper struct {
	*stepper
	sent, recorded uint64
}

func newOwnerStepper(t *testing.T) *ownerStepper {
	s := &ownerStepper{stepper: newStepper(t)}
	s.loop.cfg.Transport, s.loop.cfg.PartitionOf = lostRuns{}, func(history.Slot) uint32 { return 8 }
	return s
}

// settle commits entries until the loop has nothing to do.
func (s *ownerStepper) settle(inputs ...input) {
	for wait := s.step(inputs...); wait == 0 || len(s.loop.inFlight) > 0; wait = s.step() {
		s.log.commit(1)
	}
}

func (s *ownerStepper) send(op history.QueueOp, queue string, run int) {
	m := partition.OutboxMessage{
		Hub: history.DefaultTaskHub, From: history.InstanceID(fmt.Sprint("run-", run)), To: history.QueueOwner(queue),
		Event: history.Event{ID: history.NoID, Body: &history.QueueMessage{Op: op, Entry: history.QueueEntry{Queue: queue}, Ticket: history.Ticket{Run: "x"}}},
	}
	s.sent++
	s.settle(&laneDelivery{LaneRun: LaneRun{From: 8, To: 7, First: s.sent, Messages: [][]byte{m.Encode()}}, done: func(a LaneAnswer, err error) {
		s.expect("error of a delivery", err, nil)
		s.recorded = a.Received
	}})
}

// grants returns how many messages are committed.
func (s *ownerStepper) grants() uint64 {
	lanes, err := partition.ReadOutLanes(state.Applied{Reader: s.log.db}, 7)
	s.expect("error", err, nil)
	return max(lanes[8].Next, 1) - 1
}

func TestIgnoredReleaseIsRecorded(t *testing.T) {
	s := newOwnerStepper(t)
	s.send(history.QueueRelease, "runs", 1)
	s.expect("recorded messages", s.recorded, uint64(1))
}

func TestStartWithATimeWaitsForItsBooking(t *testing.T) {
	for _, answerTakes := range []time.Duration{0, time.Hour} {
		s := newOwnerStepper(t)
		start := &startCommand{StartRequest: api.StartRequest{Instance: api.InstanceRef{Hub: history.DefaultTaskHub, ID: "run"}, Execution: "ff", Name: "o", Queue: &history.QueueEntry{Queue: "runs"}, ScheduledStart: s.now.Add(time.Minute)}}
		q := &request{instance: start.Instance, command: start, done: make(chan outcome, 1)}
		s.settle(q)
		s.expect("answers before the owner's", len(q.done), 0)
		s.now = s.now.Add(answerTakes)
		accept := &history.QueueMessage{Op: history.QueueAccept, Entry: *start.Queue, Ticket: history.Ticket{Run: "ff", Number: 1}, Tentative: true}
		m := partition.OutboxMessage{Hub: history.DefaultTaskHub, To: "run", Event: history.Event{ID: history.NoID, Body: accept}}
		s.settle(&laneDelivery{LaneRun: LaneRun{From: 8, To: 7, First: 1, Messages: [][]byte{m.Encode()}}, done: func(LaneAnswer, error) {}})
		s.expect("answers", len(q.done), 1)
		s.expect("messages: the tentative booking, the run's booking or ask, and a release", s.grants(), uint64(3))
		s.expect("the queue's answer in the caller's request", start.answer != nil, false)
	}
}

// More queues than fit into memory have places to grant when their leader dies.
func TestNewLeaderGrantsTheRest(t *testing.T) {
	dose.FullOnly(t, "queues many runs")
	const queues, waiters = maxUnfinishedQueues + 20, 65
	s := newOwnerStepper(t)
	for q := range queues {
		a := s.loop.queueOwners.address(history.DefaultTaskHub, fmt.Sprint("queue-", q))
		for run := range waiters {
			ask := &history.QueueMessage{Op: history.QueueAsk, Entry: history.QueueEntry{Queue: a.Name}}
			_, err := partition.ApplyQueueMessage(nil, &s.loop.state, a, history.InstanceID(fmt.Sprint("run-", run)), ask, s.now)
			s.expect("error of an ask", err, nil)
		}
		s.expect("error of a proposal", s.loop.propose(), nil)
		s.settle()
	}
	s.expect("grants of undeclared queues", s.grants(), uint64(0))
	for q := range queues {
		change := &changeQueueCommand{Hub: history.DefaultTaskHub, Change: history.QueueChange{Queue: fmt.Sprint("queue-", q), PerKey: new(0)}}
		s.expect("error of a change", change.do(s.loop, &request{done: make(chan outcome, 1)}, nil), nil)
		s.expect("error of a proposal", s.loop.propose(), nil)
		s.log.commit(1)
		s.expect("error after a commit", s.loop.advance(), nil)
	}
	s.expect("grants of the first pages", s.grants(), uint64(queues*(waiters-1)))

	old := s.loop
	s.log = newFakeLog(s.log.db, 2)
	s.log.hold(true)
	old.cfg.Log = s.log
	s.loop = newLoop(old.cfg)
	s.loop.elapsed, s.loop.ctx = old.elapsed, old.ctx
	s.expect("error of the recovery", s.loop.recover(), nil)
	s.settle(surveyResult(nil))
	s.expect("grants", s.grants(), uint64(queues*waiters))
}
