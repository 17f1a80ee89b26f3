package control

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// LayoutKey is the one row of the system group.
var LayoutKey = append(binary.BigEndian.AppendUint32(nil, layout.SystemGroup), "\x01layout"...)

// The leader of the system group plans without a node that has been dead for awayAfter, or for
// awayAtJoin when a new node joins, which is probably the replacement. It plans with the node
// again when that has been alive for backAfter.
const (
	awayAfter  = 5 * time.Minute
	awayAtJoin = 30 * time.Second
	backAfter  = 30 * time.Second
	planPause  = 5 * time.Second
)

// System leads the system group when this node does. Only its leader changes the layout.
type System struct {
	log     *slog.Logger
	known   int // the newest format level that this program knows
	data    *local.DataDir
	layouts *local.Layouts
	members *local.Members
	began   time.Time // the leadership; only its loop uses this

	mu      sync.Mutex     // guards leading
	leading *layoutChanges // nil while another node leads
}

// layoutChanges brings changes of the layout to the loop of one leadership.
type layoutChanges struct {
	queue chan layoutChange
	ended <-chan struct{}
}

type layoutChange struct {
	change func(*layout.Layout) *layout.Layout
	done   chan<- *layout.Layout // capacity 1; closed without a value if the leadership ended
}

// lead leads the system group until the leadership ends. generation counts the recoveries of
// the group. It calls begun as soon as [System.Change] works.
func (s *System) lead(ctx context.Context, log *raftlog.Leadership, generation uint64, begun func()) error {
	changes := &layoutChanges{queue: make(chan layoutChange), ended: ctx.Done()}
	current, err := s.begin(ctx, log, generation)
	if err != nil {
		return err
	}
	s.layouts.Learn(current)
	s.began = time.Now()
	s.setLeading(changes)
	defer s.setLeading(nil)
	begun()
	replace := func(next *layout.Layout) error {
		if next == current {
			return nil
		}
		if err := commitLayout(ctx, log, next); err != nil {
			return err
		}
		current = next
		s.log.Info("layout changed", "version", next.Version, "nodes", len(next.Nodes), "away", next.Away)
		s.layouts.Learn(next)
		return nil
	}
	tick := idle.Of(ctx).Tick(planPause)
	for {
		// This also brings a layout of an earlier version to the present rules.
		if err := replace(withZones(current, s.members).WithAway(s.away(current, awayAfter))); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick():
		case c := <-changes.queue:
			if err := replace(c.change(current)); err != nil {
				close(c.done)
				return err
			}
			c.done <- current
		}
	}
}

// away returns the nodes of a layout that have been dead for some time of this leadership, and
// those that have not been back for long. What a node saw before it led does not count: after
// the failure of a whole network, nodes elect a leader before they see each other alive.
func (s *System) away(l *layout.Layout, dead time.Duration) []peer.NodeID {
	var away []peer.NodeID
	for _, n := range l.Names() {
		alive, since := s.members.IsAlive(n)
		switch lasted := time.Since(since); {
		case !alive && min(lasted, time.Since(s.began)) >= dead, slices.Contains(l.Away, n) && (!alive || lasted < backAfter):
			away = append(away, n)
		}
	}
	return away
}

// begin returns the layout with which a leadership begins. It commits one if the group is
// new, was recovered, or has the layout of an older release.
func (s *System) begin(ctx context.Context, log *raftlog.Leadership, generation uint64) (*layout.Layout, error) {
	current, stored, err := readLayout(log, s.known)
	if err != nil {
		return nil, err
	}
	if current == nil {
		p := s.data.Record().Bootstrap
		if p == nil || !p.Decided() {
			return nil, errors.New("the system group is empty, and this node did not create the cluster")
		}
		if err := commitLayout(ctx, log, p.Layout); err != nil {
			return nil, err
		}
		current, stored = p.Layout, p.Layout.Encode()
	}
	recovered := current.AfterRecovery(s.layouts.Newest(), generation)
	next := recovered.WithFormatLevel(s.layouts.DueLevel(recovered)).WithSecret()
	if next == current {
		if bytes.Equal(stored, current.Encode()) {
			return current, nil
		}
		// Nodes of the previous release protect the runs of all task hubs once they learn the form of this one.
		next = new(*current)
		next.Version++
	}
	if err := commitLayout(ctx, log, next); err != nil {
		return nil, err
	}
	if recovered != current {
		s.log.Warn("the system group was recovered; it continues with the newest layout that this node knows", "from", current.Version, "version", next.Version)
	}
	if next.FormatLevel > recovered.FormatLevel {
		s.log.Info("raised the format level of the cluster; releases that do not know it cannot run it", "from", recovered.FormatLevel, "level", next.FormatLevel)
	}
	return next, nil
}

func (s *System) setLeading(c *layoutChanges) {
	s.mu.Lock()
	s.leading = c
	s.mu.Unlock()
}

// Leads reports whether this node can change the layout.
func (s *System) Leads() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leading != nil
}

// Change changes the layout and returns the new one. with returns its argument if there is
// nothing to change. Error: [rpc.ErrNotHere] if this node does not lead the system group.
func (s *System) Change(ctx context.Context, with func(*layout.Layout) *layout.Layout) (*layout.Layout, error) {
	s.mu.Lock()
	changes := s.leading
	s.mu.Unlock()
	if changes == nil {
		return nil, rpc.ErrNotHere
	}
	done := make(chan *layout.Layout, 1)
	select {
	case changes.queue <- layoutChange{with, done}:
	case <-changes.ended:
		return nil, rpc.ErrNotHere
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case l, ok := <-done:
		if !ok {
			return nil, rpc.ErrNotHere
		}
		return l, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// readLayout returns the layout of the system group, and its stored form; nil if the group is new.
func readLayout(log *raftlog.Leadership, known int) (_ *layout.Layout, stored []byte, _ error) {
	stored, err := log.Get(LayoutKey)
	if err != nil {
		return nil, nil, fmt.Errorf("read layout: %w", err)
	}
	if stored == nil {
		return nil, nil, nil
	}
	l, err := layout.Decode(stored, known)
	return l, stored, err
}

// commitLayout writes the layout and waits until this replica has applied it.
func commitLayout(ctx context.Context, log *raftlog.Leadership, l *layout.Layout) error {
	var batch pebble.Batch
	if err := batch.Set(LayoutKey, l.Encode(), nil); err != nil {
		return fmt.Errorf("write layout: %w", err)
	}
	sequence, err := log.Propose(batch.Repr())
	if err != nil {
		return fmt.Errorf("write layout: %w", err)
	}
	for log.Applied() < sequence {
		select {
		case <-log.Advanced():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
