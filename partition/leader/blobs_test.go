package leader

import (
	"encoding/binary"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// The limits of a turn do not count marks, and a list of names gets three quarters of its size in marks.
func TestMarksDoNotOverfillAnEntry(t *testing.T) {
	const count = partition.BlobMarksPerPage - 1
	var names history.Payload
	for i := range uint32(count) {
		var random [14]byte
		binary.BigEndian.PutUint32(random[:], i)
		names = append(names, history.NewBlobID(1, random)...)
	}
	for _, room := range []int{len(names) * 5 / 4, 2 * len(names)} {
		s := newStepper(t)
		s.loop.cfg.MaxEntryBytes, s.loop.cfg.FormatLevel = room, func() int { return history.BlobLevel }
		start := &history.ExecutionStarted{Name: "echo", ExecutionID: "x", Input: names, ScheduledStart: s.now.AddDate(0, 0, 1)}
		m := partition.OutboxMessage{Hub: history.DefaultTaskHub, From: "sender", FromExecution: "x", To: "a", Event: history.Event{ID: history.NoID, Body: start}}
		s.step(&laneDelivery{LaneRun: LaneRun{From: 8, To: 7, First: 1, Messages: [][]byte{m.Encode()}}, done: func(LaneAnswer, error) {}})

		s.log.commit(1) // no name may be stored before its mark
		marks, err := partition.ListBlobMarks(s.loop.state.Applied, 7, partition.BlobMark{})
		s.expect("error of the list", err, nil)
		s.expect("marks", len(marks), count)
		for s.step(); len(s.loop.inFlight) > 0; s.step() {
			s.log.commit(1)
		}
		_, err = s.loop.readers.status(api.StatusRequest{Instance: ref("a")})
		s.expect("error of the status", err, nil)
	}
}
