package activities

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/cluster/internal/quota"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// A share is of no use on a node that cannot run the waiting attempts: it lacks their labels, their code or their
// worker, or it is stopping. So a node that has to refuse such attempts borrows from those nodes. These rules keep
// the sum within the limit:
//
//   - A node lends only from its own confirmed share, and only what it does not use. It stops using that first.
//   - A node borrows only while it has lent nothing.
//   - A lender gets its share back as it gets any larger one: all others must confirm. The question ends its loans,
//     and a borrower confirms only when it runs no more than it has left.
//   - A loan ends with the view in which it was made.
//
// A lender takes a loan back when the borrower has stopped asking. If several nodes need the same share, they take
// turns.

var methodBorrow = rpc.Declare[borrowRequest, borrowAnswer]("activity/borrow", rpc.Msgpack)

const (
	// demandLasts is for how long an offered attempt shows that a node needs its share. Dispatchers offer a refused
	// attempt again sooner.
	demandLasts = 5 * time.Second
	// askLasts is for how long a lender remembers a borrower, which asks every [sharesEvery].
	askLasts = 4 * sharesEvery
	// loanTurn is for how long a node keeps a share that another one needs, too.
	loanTurn = 2 * time.Second
)

// loans is what a node has lent and borrowed in one scope. The runner's mu guards it.
type loans struct {
	borrowed map[peer.NodeID]quota.Share // by lender
	useless  map[peer.NodeID]time.Time   // when that node last could not have run an attempt that was refused here
	recalls  uint64                      // how often a lender may have taken a loan back

	lent  map[peer.NodeID]loan // by borrower
	line  []request            // of the nodes that can run nothing without a loan, longest wait first
	moved time.Time            // when a part of the own share last came or went
	asked time.Time            // when a node last asked for a loan
}

type loan struct {
	quota.Share
	renewed time.Time
}

type request struct {
	from peer.NodeID
	at   time.Time // the latest repetition
}

// borrowRequest asks for a loan, or keeps one.
type borrowRequest struct {
	Scope string
	View  uint64
	// Useless are the nodes that cannot run what waits at the borrower. It wants more only from those.
	Useless []peer.NodeID
	// Empty is set if the borrower can run nothing.
	Empty bool
}

// borrowAnswer is all that the borrower may use of the lender's share. Tokens come with a new part of the rate.
type borrowAnswer struct {
	AtOnce, Rate int
	Tokens       float64
}

// held returns the own share with all that is borrowed.
func (g *allowance) held() quota.Share {
	return g.share.Plus(g.allBorrowed()).Min(g.perCluster().Whole())
}

func (g *allowance) allBorrowed() (sum quota.Share) {
	for _, s := range g.borrowed {
		sum = sum.Plus(s)
	}
	return sum
}

// usable returns what new attempts may use. After its turn, a node keeps a place free for the first in line.
func (g *allowance) usable(now time.Time) quota.Share {
	s := g.held()
	if len(g.line) > 0 && g.share.AtOnce > 0 && g.turnIsOver(now) {
		s.AtOnce--
	}
	return s
}

// turnIsOver reports whether the share may move again. With a rate, a turn must be long enough to earn a token.
func (g *allowance) turnIsOver(now time.Time) bool {
	return now.Sub(g.moved) >= loanTurn+g.limits.RatePerCluster.Per
}

// noteShortage notes that the share of this node was too small for an attempt. Call with mu held.
func (w *Runner) noteShortage(g *allowance, task *contract.ActivityTask, now time.Time) {
	for _, node := range w.dispatcher.unfitFor(task) {
		if g.useless == nil {
			g.useless = make(map[peer.NodeID]time.Time)
		}
		if now.Sub(g.useless[node]) > demandLasts {
			chans.Signal(w.moreShares)
		}
		g.useless[node] = now
	}
}

// unfitFor returns the other nodes that cannot run an attempt, whatever room they have.
func (d *Dispatcher) unfitFor(task *contract.ActivityTask) (unfit []peer.NodeID) {
	m := d.demandOf(userOf(task), task.Options)
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, t := range d.targets {
		fit := m.runsOn(t)
		if m.group != nil {
			capacity, _ := m.group.capacity(name, task.Options)
			fit = fit || capacity > 0
		} else if task.ForWorker {
			capacity, _ := d.workerRoom(t, task.Work(), task.Options)
			fit = capacity > 0
		}
		if name != d.cfg.Self && (!fit || t.takesNoWork()) {
			unfit = append(unfit, name)
		}
	}
	return unfit
}

// borrow asks for the loans that this node needs, and keeps those that it uses.
func (w *Runner) borrow(ctx context.Context, g *allowance) {
	w.mu.Lock()
	req, lenders := w.borrowRequest(g, time.Now())
	views, recalls := g.views, g.recalls
	w.mu.Unlock()
	if len(lenders) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, sharesAnswer)
	defer cancel()
	var asking sync.WaitGroup
	for _, lender := range lenders {
		asking.Go(func() {
			answer, err := methodBorrow.Call(ctx, w.cfg.RPC, lender, req)
			if err != nil {
				return // the next round asks again
			}
			w.mu.Lock()
			grown := g.views == views && g.recalls == recalls && g.accept(lender, answer, time.Now())
			w.mu.Unlock()
			if grown {
				w.tellLimited(g)
			}
		})
	}
	asking.Wait()
}

// borrowRequest returns what to ask, and whom. Call with mu held.
func (w *Runner) borrowRequest(g *allowance, now time.Time) (req borrowRequest, lenders []peer.NodeID) {
	maps.DeleteFunc(g.useless, func(_ peer.NodeID, at time.Time) bool { return w.refusesAll() || now.Sub(at) > demandLasts })
	if len(g.useless)+len(g.borrowed) == 0 {
		return req, nil
	}
	view := w.view(g)
	if !g.lower(view, w.cfg.Self).Within(g.share) {
		return req, nil // its own share comes first
	}
	req = borrowRequest{
		Scope: g.scope, View: view.hash, Useless: slices.Sorted(maps.Keys(g.useless)),
		Empty: g.perCluster().Starves(g.held()),
	}
	inUse := now.Sub(g.used) <= demandLasts || g.limits.AtOncePerCluster > 0 && g.inCluster.Running > g.share.AtOnce
	for _, node := range view.nodes {
		if _, lends := g.borrowed[node]; lends && inUse || slices.Contains(req.Useless, node) && g.entitled(view, node) != (quota.Share{}) {
			lenders = append(lenders, node)
		}
	}
	return req, lenders
}

// accept takes the answer of a lender, and reports whether the loan has grown.
func (g *allowance) accept(lender peer.NodeID, answer borrowAnswer, now time.Time) (grown bool) {
	total := quota.Share{AtOnce: answer.AtOnce, Count: answer.Rate}
	if total == g.borrowed[lender] {
		return false
	}
	grown = !total.Within(g.borrowed[lender])
	g.settleRate(now)
	g.inCluster.Tokens += answer.Tokens
	if g.borrowed == nil {
		g.borrowed = make(map[peer.NodeID]quota.Share)
	}
	if g.borrowed[lender] = total; total == (quota.Share{}) {
		delete(g.borrowed, lender)
	}
	return grown
}

func (w *Runner) handleBorrow(_ context.Context, from peer.NodeID, req borrowRequest) (borrowAnswer, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	g, now := w.allowance(req.Scope), time.Now()
	if now.Sub(g.asked) > askLasts {
		chans.Signal(w.moreShares) // it may not have the share of a task hub yet
	}
	g.asked = now
	view := w.view(g)
	own := g.lower(view, w.cfg.Self)
	if view.hash != req.View {
		return borrowAnswer{}, nil
	}
	var answer borrowAnswer
	if slices.Contains(req.Useless, w.cfg.Self) {
		starves := g.queue(from, req, now)
		switch whole := g.share.Plus(g.allLent()) == own; {
		case !whole, len(g.line) > 0 && g.line[0].from != from:
		case w.refusesAll() || now.Sub(g.used) > demandLasts:
			// Half, because other nodes may ask, too.
			answer.Tokens = g.lend(from, quota.Share{AtOnce: (max(g.share.AtOnce-g.inCluster.Running, 0) + 1) / 2, Count: (g.share.Count + 1) / 2}, now)
		case starves && g.turnIsOver(now):
			answer.Tokens = g.lend(from, g.share.Min(quota.Share{AtOnce: 1, Count: 1}), now)
		}
	}
	if l, ok := g.lent[from]; ok {
		g.lent[from] = loan{l.Share, now}
		answer.AtOnce, answer.Rate = l.AtOnce, l.Count
	}
	return answer, nil
}

func (g *allowance) allLent() (sum quota.Share) {
	for _, l := range g.lent {
		sum = sum.Plus(l.Share)
	}
	return sum
}

// queue keeps a node in line as long as it starves: it can run nothing, and no borrower can run its attempts.
func (g *allowance) queue(from peer.NodeID, req borrowRequest, now time.Time) (starves bool) {
	starves = req.Empty
	for borrower := range g.lent {
		starves = starves && (borrower == from || slices.Contains(req.Useless, borrower))
	}
	switch i := slices.IndexFunc(g.line, func(r request) bool { return r.from == from }); {
	case starves && i < 0:
		g.line = append(g.line, request{from, now})
	case starves:
		g.line[i].at = now
	case i >= 0:
		g.line = slices.Delete(g.line, i, i+1)
	}
	return starves
}

// lend lends a part of the own share, unless running attempts need it. It returns the tokens that go with it.
func (g *allowance) lend(to peer.NodeID, part quota.Share, now time.Time) (tokens float64) {
	left := g.share.Minus(part)
	if part == (quota.Share{}) || g.limits.AtOncePerCluster > 0 && g.inCluster.Running > left.AtOnce {
		return 0
	}
	g.settleRate(now)
	if part.Count > 0 {
		tokens = max(min(g.inCluster.Tokens, float64(g.share.Count))-float64(left.Count), 0)
		g.inCluster.Tokens -= tokens
	}
	g.share, g.moved = left, now
	g.views++ // what the others are about to confirm is outdated
	clear(g.borrowed)
	if g.lent == nil {
		g.lent = make(map[peer.NodeID]loan)
	}
	g.lent[to] = loan{g.lent[to].Plus(part), now}
	g.line = slices.DeleteFunc(g.line, func(r request) bool { return r.from == to })
	return tokens
}

// keepsLending reports whether the loans of this node go on. Otherwise it forgets them, and the caller must get
// the share back.
func (g *allowance) keepsLending(now time.Time) bool {
	g.line = slices.DeleteFunc(g.line, func(r request) bool { return now.Sub(r.at) > askLasts })
	ends := g.turnIsOver(now) && (len(g.line) > 0 || now.Sub(g.used) <= demandLasts && g.used.After(g.moved))
	for _, l := range g.lent {
		ends = ends || now.Sub(l.renewed) > askLasts
	}
	if ends {
		clear(g.lent)
	}
	return len(g.lent) > 0
}

// endLoans ends all loans, because the view has changed.
func (g *allowance) endLoans() {
	clear(g.borrowed)
	clear(g.lent)
	g.line = nil
}
