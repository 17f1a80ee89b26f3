package news

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

var methodPulse = rpc.Declare[pulse, pulse]("cluster/pulse", rpc.JSON)

const (
	// pulseRest is after how long a node answers although nothing has changed. So the other node notices
	// a lost question.
	pulseRest = 5 * time.Second
	// pulsePoll is how often a node looks for what nothing announces: the end of a strain.
	pulsePoll = time.Second
	// pulsePatience is how late an answer may be.
	pulsePatience = 2 * time.Second
)

// pulse is the little that other nodes must know of a node to tell that something has happened there.
type pulse struct {
	// Count changes with each commit of a leader on the node, and with its leaders, members and layout.
	// It is never 0.
	Count    uint64
	Leads    []uint32 // partitions, in order
	Strained bool     // see [leader.Leader.Strained]
}

func (p pulse) equal(o pulse) bool {
	return p.Count == o.Count && p.Strained == o.Strained && slices.Equal(p.Leads, o.Leads)
}

// pulses waits for the pulses of this node and of others. It is safe for concurrent use.
type pulses struct {
	self      peer.NodeID
	rpc       *rpc.Endpoint
	led       func() (partitions []uint32, strained bool)
	changed   *local.Broadcast
	committed local.Broadcast // a leader on this node has committed an entry
}

// next returns the pulse of a node when it differs from the one that was seen, or after a while.
func (ps *pulses) next(ctx context.Context, node peer.NodeID, seen pulse) (p pulse, err error) {
	if node == ps.self {
		return ps.nextHere(ctx, seen)
	}
	patience := pulsePatience
	if seen.Count != 0 {
		patience += pulseRest
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return methodPulse.Call(ctx, ps.rpc, node, seen)
}

func (ps *pulses) handle(ctx context.Context, _ peer.NodeID, seen pulse) (pulse, error) {
	return ps.nextHere(ctx, seen)
}

func (ps *pulses) nextHere(ctx context.Context, seen pulse) (pulse, error) {
	committed, changed := ps.committed.Wait(), ps.changed.Wait()
	if p := ps.here(); !p.equal(seen) {
		return p, nil
	}
	rest := pulseRest
	if seen.Strained {
		rest = pulsePoll
	}
	select {
	case <-committed:
	case <-changed:
	case <-time.After(rest):
	case <-ctx.Done():
		return pulse{}, ctx.Err()
	}
	return ps.here(), nil
}

// here returns the pulse of this node.
func (ps *pulses) here() pulse {
	p := pulse{Count: 1 + ps.committed.Count() + ps.changed.Count()}
	p.Leads, p.Strained = ps.led()
	return p
}

// pulseMeter is a meter that also announces commits.
type pulseMeter struct {
	leader.Meter
	committed *local.Broadcast
}

// Committed implements [leader.Meter].
func (m pulseMeter) Committed(took time.Duration, bytes int) {
	m.Meter.Committed(took, bytes)
	m.committed.Fire()
}

// SentForm returns what feeds send to each other, for the test of its field names.
func SentForm() any { return pulse{} }
