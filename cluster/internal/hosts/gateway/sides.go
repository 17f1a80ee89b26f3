package gateway

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// A side connection is a link like any other, but no worker of its own; see [workerwire.NoteSide]. It gets work once the
// directory lists it, because from then on leaders that miss its attempts wait for its worker.

const (
	// maxSidesOfHub bounds the side connections of a node. With more workers, each node has enough of its own.
	maxSidesOfHub = 64
	// slotsUnit divides all slots that are lent, so that the reserves of the connections add up to that of the worker.
	slotsUnit = 8
	// detourLoad makes a connection look fuller than any other that has room.
	detourLoad = 16
	// retirePoll is how often a side connection that is not needed any more is checked for steps.
	retirePoll = 50 * time.Millisecond
)

var errNoSide = fmt.Errorf("%w: this node needs no side connection of the worker", rpc.ErrUnavailable)

// sideState is what a link has to do with side connections. The gateway's mu guards it.
type sideState struct {
	isSide bool
	// listedAt is the revision of the last offer with which the directory has listed a side connection; 0: none has.
	listedAt uint64
	// lent are the slots that a main connection has given up, by side connection.
	lent map[string]int
	// owed are the slots that it lends next, as soon as they are free with their shares of the limits.
	owed int
	// offered is when the last offer came.
	offered time.Time
}

// takeSide takes the first note of a side connection.
func (g *Gateway) takeSide(l *link) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if l.worker.Go != nil || l.claims != nil {
		return fmt.Errorf("%w: a side connection says so in its first note", api.ErrInvalid)
	}
	l.isSide = true
	return nil
}

// admitSide decides on a new side connection. Call with admitting held.
func (g *Gateway) admitSide(l *link, w *history.Worker, o workerwire.Offer) error {
	if g.cfg.Closed() || l.claims != nil {
		return errNoSide
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	sides := 0
	for _, other := range g.links {
		if other.worker.Hub == w.Hub && other.isSide {
			sides++
		}
		if isSameProcess(&other.worker, w) || sides >= maxSidesOfHub {
			return errNoSide
		}
	}
	l.worker, l.room = *w, newLinkRoom(o)
	return nil
}

func isSameProcess(a, b *history.Worker) bool { return a.Hub == b.Hub && a.Go.Process == b.Go.Process }

// lists reports whether a worker's offer has a side connection.
func lists(w *history.Worker, id string) bool {
	return slices.ContainsFunc(w.Go.Sides, func(s history.SideConnection) bool { return s.ID == id })
}

// checkSides reports why the side connections in an offer are invalid.
func checkSides(o *workerwire.Offer) error {
	free := o.Limits[history.ActivityWork]
	for _, s := range o.About.Sides {
		if free -= s.Slots; s.Slots < 0 || free < 0 || max(len(s.ID), len(s.Node)) > maxIDBytes {
			return errors.New("a side connection of the worker has slots that the worker lacks, or too long a name")
		}
	}
	if len(o.About.Sides) > workerconn.MaxSides {
		return fmt.Errorf("the worker has %d side connections; at most %d are allowed", len(o.About.Sides), workerconn.MaxSides)
	}
	return nil
}

// identity returns the connection, for comparing it with those in the directory. Call with mu held.
func (l *link) identity() *history.Worker {
	about := &history.GoWorker{Process: l.worker.Go.Process, Revision: l.worker.Go.Revision}
	if l.isSide {
		if about.Revision = l.listedAt; l.listedAt == 0 { // no offer has dropped it yet
			about.Revision = math.MaxUint64
		}
	}
	return &history.Worker{Hub: l.worker.Hub, ID: l.worker.ID, Go: about}
}

// noteListed notes that the directory has a worker, and returns the waiters for which there is room now. Call with mu held.
func (g *Gateway) noteListed(w *history.Worker) (waiters []func()) {
	for _, s := range w.Go.Sides {
		if l := g.links[s.ID]; l != nil && l.isSide && isSameProcess(&l.worker, w) && l.listedAt < w.Go.Revision {
			l.listedAt = w.Go.Revision
			waiters = append(waiters, g.roomAt(l)...)
		}
	}
	return waiters
}

// slots returns how many attempts the worker takes at a time on this connection. Call with mu held.
func (l *link) slots() int {
	slots := l.worker.Limits[history.ActivityWork]
	for _, s := range l.worker.Go.Sides {
		if !l.isSide {
			slots -= max(s.Slots, l.lent[s.ID])
		} else if s.ID == l.worker.ID && l.listedAt > 0 {
			return s.Slots
		}
	}
	if l.isSide {
		return 0
	}
	return slots
}

// fairSlots is the part of the worker's slots that a connection would have without rounding. Equal workers get equal
// load by it, wherever their main connections are. Call with mu held.
func (l *link) fairSlots() int {
	parts := 1
	for _, s := range l.worker.Go.Sides {
		parts += min(s.Slots, 1)
	}
	return max(l.worker.Limits[history.ActivityWork]/parts, 1)
}

// isDetourFrom reports whether the node that sends an attempt has slots of the worker itself. A side connection does not
// know where the main one is, so it counts as a detour from every other node. Call with mu held.
func (l *link) isDetourFrom(node peer.NodeID) bool {
	at := func(s history.SideConnection) bool { return s.Node == string(node) && s.Slots > 0 }
	return l.worker.Node != string(node) && (l.isSide || slices.ContainsFunc(l.worker.Go.Sides, at))
}

// lend gives each side connection without slots an equal part, as soon as the main one has so many free, and their
// shares of the limits, too. Call with mu held.
func (g *Gateway) lend(l *link) {
	w := &l.worker
	if l.owed = 0; l.isSide || w.Go.Stopping || len(w.Names[history.ActivityWork]) == 0 {
		return
	}
	for _, s := range w.Go.Sides {
		if s.Slots > 0 || l.lent[s.ID] > 0 {
			continue
		}
		part := w.Limits[history.ActivityWork] / max(g.cfg.Nodes(), len(w.Go.Sides)+1) / slotsUnit * slotsUnit
		if part == 0 || l.slots() < 2*part || len(l.room.limits) > 0 && (g.cfg.FormatLevel() < DividedLimitsLevel || !l.keepsEnoughSlots(part)) {
			return
		}
		if l.slots()-part < l.room.attempts || !l.giveUpShares(part, time.Now()) {
			l.owed = part
			return
		}
		lent := map[string]int{s.ID: part}
		for _, other := range w.Go.Sides {
			lent[other.ID] += l.lent[other.ID]
		}
		l.lent = lent
		l.tell(workerwire.NoteLent, workerwire.Lent{Side: s.ID, Slots: part})
	}
}

// retireSides ends the side connections of a worker whose main one has come to this node. Call with mu held.
func (g *Gateway) retireSides(main *link) {
	for _, l := range g.links {
		if l.isSide && !l.leaving && isSameProcess(&l.worker, &main.worker) {
			l.leaving = true
			go g.retire(l) // it ends with the link
		}
	}
}

// retire ends a side connection when that cuts nothing off.
func (g *Gateway) retire(l *link) {
	for g.isCalled(l) && chans.Sleep(g.cfg.Ctx, retirePoll) {
	}
	g.mu.Lock()
	l.moving = true
	g.mu.Unlock()
	_ = g.settle(g.cfg.Ctx, l) // one that does not answer is of no use either
	l.conn.Close(errNoSide)
}

// sideOf returns the side connection of a worker to this node, or nil. Call with mu held.
func (g *Gateway) sideOf(w *history.Worker) *link {
	for _, s := range w.Go.Sides {
		if l := g.links[s.ID]; l != nil && l.isSide && isSameProcess(&l.worker, w) {
			return l
		}
	}
	return nil
}

// HasSide reports whether a worker has a side connection to this node.
func (g *Gateway) HasSide(w *history.Worker) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.sideOf(w) != nil
}

// shortcut returns the ID of the side connection that takes the calls for a worker of another node, or "".
func (g *Gateway) shortcut(w *history.Worker) string {
	if w.Go == nil || len(w.Go.Sides) == 0 {
		return ""
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if l := g.sideOf(w); l != nil && !l.leaving && !l.lapsed {
		return l.worker.ID
	}
	return ""
}

// Sides returns the side connections of this node, with what they run now.
func (g *Gateway) Sides() (all []history.Worker) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range g.links {
		if l.isSide {
			all = append(all, l.describe())
		}
	}
	return all
}

// Connection is a worker as it looks at one node: with that node, and with its slots there.
type Connection struct {
	history.Worker
	isSide   bool
	allSlots int
}

// Runs reports whether attempts of one of the worker's activities may go through the connection.
func (c *Connection) Runs(activity string) bool {
	limits, limited := c.Go.ActivityLimits[activity]
	if !c.isSide || !limited {
		return true
	}
	_, runs := newActivityLimit(limits).sideShare(c.Limits[history.ActivityWork], c.allSlots)
	return runs
}

// ByNode returns the connections through which a worker takes attempts.
func ByNode(w history.Worker) []Connection {
	all := []Connection{{Worker: w}}
	for _, s := range w.Go.Sides {
		if s.Slots > 0 {
			side := Connection{w, true, w.Limits[history.ActivityWork]}
			side.Node, side.Limits[history.ActivityWork] = s.Node, s.Slots
			all[0].Limits[history.ActivityWork] -= s.Slots
			all = append(all, side)
		}
	}
	return all
}
