package leader

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition"
)

// In each lane, large starts wait for their turns, and a scheduled start behind them is recorded at once.
func TestGapsOfManyLanesDoNotOverfillAnEntry(t *testing.T) {
	dose.FullOnly(t, "fills a whole entry")
	const lanes, waiting = 16, 16
	s := newStepper(t)
	s.loop.cfg.MaxEntryBytes = 48 << 20
	large := history.Payload(bytes.Repeat([]byte("1"), 200<<10))
	var deliveries []input
	recorded := 0
	for from := range uint32(lanes) {
		run := LaneRun{From: 8 + from, To: 7, First: 1}
		for i := range waiting + 1 {
			start := &history.ExecutionStarted{Name: "sleep:1h", ExecutionID: "x", Input: large}
			if i == waiting {
				start.Input, start.ScheduledStart = nil, s.now.Add(time.Hour)
			}
			m := partition.OutboxMessage{
				Hub: history.DefaultTaskHub, From: "sender", FromExecution: "x", To: history.InstanceID(fmt.Sprint(from, "-", i)),
				Event: history.Event{ID: history.NoID, Body: start},
			}
			run.Messages = append(run.Messages, m.Encode())
		}
		deliveries = append(deliveries, &laneDelivery{LaneRun: run, done: func(a LaneAnswer, err error) {
			s.expect("error of a delivery", err, nil)
			recorded += int(a.Received)
		}})
	}
	for s.step(deliveries...); len(s.loop.inFlight) > 0; s.step() {
		s.log.commit(1)
	}
	s.expect("recorded messages", recorded, lanes*(waiting+1))
}

// An event starts the next run while an earlier message of its lane is only in memory. Unless the lane records both, the
// next leader gets the event again.
func TestEventForNextRunLeavesNoGap(t *testing.T) {
	s := newStepper(t)
	s.step(s.start("a", "echo"))
	lastTurn := s.episodes()
	run, recorded := LaneRun{From: 8, To: 7, First: 1}, uint64(0)
	for _, to := range []history.InstanceID{"other", "a"} {
		m := partition.OutboxMessage{
			Hub: history.DefaultTaskHub, From: "sender", FromExecution: "x", To: to,
			Event: history.Event{ID: history.NoID, Body: &history.ExecutionStarted{Name: "sleep:1h", ExecutionID: "next", ReplacesEnded: true}},
		}
		if to == "a" {
			m.Event.Extra = history.Note{With: &history.EventRaised{Name: "e"}}.Extra()
		}
		run.Messages = append(run.Messages, m.Encode())
	}
	s.step(&laneDelivery{LaneRun: run, done: func(a LaneAnswer, _ error) { recorded = a.Received }})
	s.step(lastTurn...)
	if err := s.loop.propose(); err != nil {
		t.Fatal(err)
	}
	s.log.commit(1)
	s.step()
	in, err := s.loop.readers.status(api.StatusRequest{Instance: ref("a")})
	s.expect("error of the status", err, nil)
	s.expect("the committed run", in.Name, "sleep:1h")
	s.expect("recorded messages", recorded, uint64(2))
}

// answeringTransport records all messages at once.
type answeringTransport struct{}

func (answeringTransport) Send(run LaneRun, done func(LaneAnswer, error)) {
	done(LaneAnswer{Received: run.First + uint64(len(run.Messages)) - 1}, nil)
}

func TestLanesAreTrimmedTogether(t *testing.T) {
	s, to := newStepper(t), uint32(7)
	s.loop.cfg.Transport, s.loop.cfg.PartitionOf = answeringTransport{}, func(history.Slot) uint32 { return to }
	settle := func(inputs ...input) {
		for s.step(inputs...); len(s.loop.inFlight) > 0; s.step() {
			s.log.commit(1)
		}
	}
	send := func() { // to one more partition
		to++
		m := partition.OutboxMessage{Hub: history.DefaultTaskHub, From: "a", To: "b", Event: history.Event{ID: history.NoID, Body: &history.EventRaised{Name: "e"}}}
		s.expect("error of a send", s.loop.lanes.send([]partition.OutboxMessage{m}), nil)
		settle()
		settle(s.loop.inputs.take(nil)...)
	}
	left := func() (n int) {
		from, end := partition.TableRange(7, partition.TableOutbox)
		s.expect("error of a scan", s.loop.state.Scan(from, end, func(_, _ []byte) bool { n++; return true }), nil)
		return n
	}
	entries := func(wait time.Duration) uint64 {
		before := s.loop.stats.Entries
		for end := s.now.Add(wait); s.now.Before(end); settle() {
			s.now = s.now.Add(10 * time.Millisecond)
		}
		return s.loop.stats.Entries - before
	}
	for range 5 {
		send()
		entries(10 * time.Millisecond)
	}
	s.expect("messages in the outbox", left(), 5)
	s.expect("entries that trim five lanes", entries(2*trimAfter), uint64(1))
	s.expect("messages after that", left(), 0)

	send()
	s.expect("entries before the time is over", entries(trimAlongAfter), uint64(0))
	send()
	s.expect("messages after the entry of a second one", left(), 1)
}
