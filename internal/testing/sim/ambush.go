//go:build long

package sim

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-run/reprise/internal/testing/valuewatch"
)

const (
	ambushFault = "crash before an entry"
	// ambushPatience is how long the nemesis waits for a value.
	ambushPatience = 12 * time.Second
)

// ambush holds up the writer of a value until the nemesis has crashed its node.
type ambush struct {
	moment valuewatch.Moment
	node   string      // empty: any
	caught chan string // capacity 1: the node
	over   chan struct{}
}

// atValue is called on the way of each value. Any goroutine may call it.
func (w *World) atValue(node string, m valuewatch.Moment) {
	if a := w.ambush.Load(); a != nil && a.moment == m && (a.node == "" || a.node == node) && w.ambush.CompareAndSwap(a, nil) {
		a.caught <- node
		<-a.over
	}
}

// strikeAmbush crashes a node, or all of them, between the write of a value and its entry.
func (m *nemesis) strikeAmbush(ctx context.Context, s strike) error {
	a := &ambush{moment: valuewatch.Moment(m.rng.IntN(int(valuewatch.Moments))), caught: make(chan string, 1), over: make(chan struct{})}
	if a.moment != valuewatch.Staged { // otherwise a leader would always be the first
		a.node = string(s.victim.name)
	}
	all := m.rng.IntN(3) == 0
	m.ambush.Store(a)
	defer m.ambush.Store(nil)
	var victims []*node
	select {
	case name := <-a.caught:
		victims = slices.DeleteFunc(slices.Clone(m.nodes), func(n *node) bool { return !all && string(n.name) != name })
	case <-time.After(ambushPatience):
	case <-ctx.Done():
	}
	for _, n := range victims {
		m.crash(n)
	}
	if close(a.over); victims == nil {
		return errQuiet
	}
	pause(ctx, s.lasts/4)
	for _, n := range victims {
		if err := m.start(n); err != nil {
			return err
		}
	}
	return nil
}

// noteDamaged records that a node could not read a value. Only a flipped bit may cause that. Otherwise a repair could hide
// that a value was lost. Any goroutine may call it.
func (w *World) noteDamaged(path string) {
	if flipped := w.places.flipped.Load(); flipped == nil || flipped.path != path {
		w.lostValue.CompareAndSwap(nil, &path)
	}
}

// checkValueFiles checks that no node has missed a value (G57).
func (l *workload) checkValueFiles() {
	if path := l.world.lostValue.Load(); path != nil {
		l.complain("G57: a node has missed a value in %s, which nobody has damaged", *path)
	}
}
