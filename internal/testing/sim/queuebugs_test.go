//go:build long

package sim

import (
	"hash/crc32"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
)

// forgingTransport changes the messages between runs and their queues.
type forgingTransport struct {
	leader.Transport
	forge func(*history.QueueMessage)
}

func forging(forge func(*history.QueueMessage)) Bug {
	return Bug{Leader: func(c *leader.Config) { c.Transport = forgingTransport{c.Transport, forge} }}
}

func (t forgingTransport) Send(run leader.LaneRun, done func(leader.LaneAnswer, error)) {
	run.Messages = slices.Clone(run.Messages)
	for i, data := range run.Messages {
		m, err := partition.DecodeOutboxMessage(data)
		if err != nil {
			panic(err)
		}
		if body, ok := m.Event.Body.(*history.QueueMessage); ok {
			t.forge(body)
			run.Messages[i] = m.Encode()
		}
	}
	t.Transport.Send(run, done)
}

// loseSomeReleases makes the owner ignore the releases of one run in 20.
func loseSomeReleases(m *history.QueueMessage) {
	if m.Op == history.QueueRelease && crc32.ChecksumIEEE([]byte(m.Ticket.Run))%20 == 0 {
		m.Ticket.Run = "lost"
	}
}

// grantTakenPlaces gives a run that is to wait the place that another one has.
func grantTakenPlaces(m *history.QueueMessage) {
	if m.Op == history.QueueAccept {
		m.Op = history.QueueGrant
	}
}
