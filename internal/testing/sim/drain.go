//go:build long

package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/wholenode"
)

// drainTimeout is how long a drain may take to move the leaderships, and how long its undo may take.
const drainTimeout = time.Minute

// drainWatch checks that no attempt begins on a drained node. A local activity may: it is a part of its
// orchestrator, which runs there while the node leads after an election.
type drainWatch struct {
	node  atomic.Pointer[string] // nil: none is drained
	first atomic.Pointer[error]  // the first violation
}

// watch is a [reprise.ActivityInterceptor].
func (d *drainWatch) watch(next reprise.ActivityHandler) reprise.ActivityHandler {
	return func(ctx context.Context, input history.Payload) (history.Payload, error) {
		if node, a := d.node.Load(), reprise.Attempt(ctx); node != nil && a.Node == *node && a.Name != speakLocally.Name() {
			err := fmt.Errorf("the drained node %s began activity %q of %s", a.Node, a.Name, a.Instance)
			d.first.CompareAndSwap(nil, &err)
		}
		return next(ctx, input)
	}
}

// strikeDrain drains a node, and crashes it or another one meanwhile. The drained node must give its leaderships
// away and begin no attempt, and the others must do all work.
func (m *nemesis) strikeDrain(ctx context.Context, s strike) error {
	if err := m.calm(); err != nil {
		return err
	}
	name := string(s.victim.name)
	err := m.insistOn(s.other, func(ctx context.Context, n *wholenode.Node) error {
		_, err := n.DrainNode(ctx, name)
		return err
	})
	if err == nil {
		err = m.checkDrained(ctx, s)
	}
	m.drains.node.Store(nil)
	return errors.Join(err, m.insistOn(s.other, func(ctx context.Context, n *wholenode.Node) error {
		_, err := n.UndoDrain(ctx, name)
		return err
	}))
}

func (m *nemesis) checkDrained(ctx context.Context, s strike) error {
	if err := m.awaitDrained(s.victim); err != nil {
		return err
	}
	pause(ctx, time.Second) // the functions of attempts that it has taken may still begin
	m.drains.node.Store(new(string(s.victim.name)))
	if m.rng.IntN(2) == 0 {
		if err := m.strikeCrash(ctx, s); err != nil {
			return err
		}
	} else if err := m.strikeCrash(ctx, strike{victim: s.other, lasts: s.lasts}); err != nil {
		return err
	}
	if err := m.awaitDrained(s.victim); err != nil {
		return err
	}
	m.probe(ctx, "drain")
	if violation := m.drains.first.Load(); violation != nil {
		return *violation
	}
	return nil
}

// awaitDrained waits until a node knows that it is drained, and other nodes lead all groups.
func (m *nemesis) awaitDrained(victim *node) error {
	name := string(victim.name)
	return m.insistOn(victim, func(ctx context.Context, n *wholenode.Node) error {
		d, err := n.Describe(ctx)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(d.Nodes, func(n api.Node) bool { return n.Name == name && n.Drained }) {
			return fmt.Errorf("%s does not know that it is drained", name)
		}
		for _, p := range d.Partitions {
			if p.Leader == "" || p.Leader == name {
				return fmt.Errorf("%s is drained, and group %d has the leader %q", name, p.ID, p.Leader)
			}
		}
		return nil
	})
}

// insistOn repeats a call on a node until it succeeds, for at most drainTimeout. It outlasts the
// life of the faults, because the last checks need all nodes.
func (m *nemesis) insistOn(n *node, call func(context.Context, *wholenode.Node) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	for {
		err := call(ctx, m.running(m.index(n)))
		if err == nil || !pause(ctx, 200*time.Millisecond) {
			return err
		}
	}
}
