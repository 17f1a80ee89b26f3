package workers

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/reason"
)

// search offers an item to one worker after another, until one answers. A worker that is late keeps the item while
// the next one is asked, and the first answer counts. The instance cannot move before the search has ended, and no
// answer counts after that. Operations go to the next worker only when the node of the last one has given them up.
type search struct {
	executor *Executor
	ctx      context.Context // ends with the search, which withdraws the item from all workers
	cancel   context.CancelFunc
	item     *item
	parked   bool
	done     func(reply, error)
	began    time.Time

	mu    sync.Mutex // guards the fields below
	ended bool
	pause time.Duration // before the next round
	timer *time.Timer   // asks the next worker
	// A round asks each worker once. refused has its last refusal and its highest limit.
	asked   []*candidate
	open    []*candidate // those that have not replied
	overdue int          // so many at the front of open
	refused reply
	full    bool // one had no room
	// mismatch is set once the code of a worker has not fitted the history.
	mismatch error
}

const (
	// firstPause is how long a worker does not get again what it has refused. The pause doubles each time.
	firstPause = 200 * time.Millisecond
	// askPatience is how long the executor asks workers again before it lets the instance be parked.
	askPatience = 2 * time.Second
	// longestRun bounds the call for an item of another node's worker. That node decides when the item is overdue.
	longestRun = 24 * time.Hour
)

// startSearch has a worker do an item. It does not block, and calls done once, from any goroutine. The reply has
// the answer, or a limit if the item is too large for all workers.
func (e *Executor) startSearch(ctx context.Context, it *item, parked bool, done func(reply, error)) {
	if it.bytes() > maxItemBytes {
		done(reply{Limit: maxItemBytes}, nil)
		return
	}
	s := &search{executor: e, item: it, parked: parked, done: done, began: time.Now(), pause: firstPause}
	s.ctx, s.cancel = context.WithCancel(ctx)
	s.mu.Lock()
	s.askNextAndUnlock()
}

// askNextAndUnlock asks the best worker that this round has not asked.
func (s *search) askNextAndUnlock() {
	if err := s.ctx.Err(); err != nil || s.ended {
		s.endAndUnlock(reply{}, err)
		return
	}
	if s.item.mayAct() && len(s.open) > 0 {
		s.mu.Unlock()
		return
	}
	c, busy := s.executor.directory.choose(s.item, s.asked, len(s.open) > 0)
	switch {
	case c != nil:
		s.asked, s.open = append(s.asked, c), append(s.open, c)
		s.goOnAfter(s.executor.cfg.StepTimeout)
		s.mu.Unlock()
		s.executor.ask(s.ctx, c, s.item, func(r reply) { s.checkEnd(c, r) })
	case len(s.open) > 0:
		s.goOnAfter(retryPause)
		s.mu.Unlock()
	default:
		s.endRoundAndUnlock(busy || s.full)
	}
}

// goOnAfter plans the next round. It leaves out the workers that still have the item. Call with mu held.
func (s *search) goOnAfter(pause time.Duration) {
	if s.timer != nil {
		s.timer.Reset(pause)
		return
	}
	s.timer = time.AfterFunc(pause, func() {
		s.mu.Lock()
		for _, c := range s.open[s.overdue:] {
			s.executor.directory.noteOverdue(c, s.item)
		}
		s.asked, s.overdue, s.refused = slices.Clone(s.open), len(s.open), reply{}
		s.full = false
		s.askNextAndUnlock()
	})
}

func (s *search) replied(c *candidate, r reply) {
	s.mu.Lock()
	i := slices.Index(s.open, c)
	newest, overdue := i == len(s.open)-1, i < s.overdue
	if s.open = slices.Delete(s.open, i, i+1); overdue {
		s.overdue--
	}
	s.executor.directory.ended(c, s.item, r, overdue)
	if r.Why != nil && *r.Why == reason.WorkerBusy.With(c.Name) {
		s.full, r = true, reply{}
	}
	if err := s.mismatchIn(c, r); err != nil { // another worker may have the old code
		s.mismatch, r = err, reply{}
	}
	switch {
	case r.answer != nil || s.ended:
		s.endAndUnlock(r, s.ctx.Err())
	case r.Gone && s.executor.cfg.Warden.WorkerDied(s.item.run, c.ID, c.Name):
		s.endAndUnlock(r, contract.ErrSuspect)
	case !newest: // the next worker has the item already
		s.mu.Unlock()
	default:
		if r.Refusal != "" {
			s.refused.Refusal, s.refused.Why = r.Refusal, r.Why
		}
		s.refused.Limit = max(r.Limit, s.refused.Limit)
		s.askNextAndUnlock()
	}
}

// endRoundAndUnlock gives up, or plans another round. busy says whether a worker was left out for lack of room.
func (s *search) endRoundAndUnlock(busy bool) {
	switch r := s.refused; {
	case !s.executor.directory.WantedBySDK(s.item.Work):
		s.endAndUnlock(r, refusedFor(reason.NoWorker.With(s.item.Work.String())).err())
	case s.executor.directory.OnlyOnDrained(s.item.Work) != nil:
		s.endAndUnlock(r, refusedFor(reason.NoActiveWorker.With(s.item.Work.String())).err())
	case s.mismatch != nil && r.Refusal == "" && !busy:
		s.endAndUnlock(r, s.mismatch)
	case r.Limit > 0 && r.Refusal == "" && !busy:
		s.endAndUnlock(r, nil)
	case busy && r.Refusal == "" && r.Limit == 0 && s.mismatch == nil:
		s.endAndUnlock(r, contract.ErrWorkersFull)
	case busy || s.parked || time.Since(s.began)+s.pause > askPatience:
		chans.Signal(s.executor.directory.postponed)
		last := r
		if last.Refusal == "" {
			last = refusedFor(reason.WorkersBusy.With())
		}
		s.endAndUnlock(r, last.err())
	default:
		s.goOnAfter(s.pause)
		s.pause *= 2
		s.mu.Unlock()
	}
}

// endAndUnlock calls done, unless the search has ended.
func (s *search) endAndUnlock(r reply, err error) {
	first := !s.ended
	if s.ended = true; s.timer != nil {
		s.timer.Stop()
	}
	s.mu.Unlock()
	if first {
		s.cancel()
		s.done(r, err)
	}
}

// ask gives an item to a worker on any node. It does not block; another goroutine calls done.
func (e *Executor) ask(ctx context.Context, c *candidate, it *item, done func(reply)) {
	req := runRequest{c.ID, it}
	if peer.NodeID(c.Node) != e.cfg.Self {
		e.waiters.Go(func() { done(e.askElsewhere(ctx, c, req)) })
	} else if !e.pool.tryStart(ctx, req, done) {
		e.waiters.Go(func() { done(e.pool.run(ctx, req)) })
	}
}

// askElsewhere gives an item to a worker on another node, and waits for the reply.
func (e *Executor) askElsewhere(ctx context.Context, c *candidate, req runRequest) reply {
	whileAlive, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.node, cancel)()
	began := time.Now()
	r, err := methodRun.Call(whileAlive, e.cfg.RPC.Within(longestRun), peer.NodeID(c.Node), req)
	if err != nil && req.Item.mayAct() { // the worker may have the operations
		grace := e.pool.Grace()
		if time.Since(began) < slowOperations { // the node may have been gone before
			grace = 0
		}
		fits := func(_ int, digest uint64) bool { return digest == req.Item.Digest }
		if answer := e.awaitHolders(ctx, []peer.NodeID{peer.NodeID(c.Node)}, req.Item, grace, fits); answer != nil {
			r, err = reply{Encoded: answer}, nil
		}
	}
	if err == nil && r.Refusal == "" && r.Limit == 0 {
		r.answer, err = decodeAnswer(req.Item.Work.Kind, r.Encoded)
	}
	if m, ok := r.answer.(*durabletask.OrchestratorResponse); ok {
		if r.episode, err = req.Item.Position.episode(m); err != nil { // a node of another version has accepted it
			return refusedBy(c.Name, "sent an invalid answer: "+err.Error())
		}
	}
	if err != nil && ctx.Err() == nil {
		return refusedBy(c.Name, "is out of reach: "+err.Error()).asLeft()
	}
	return r
}
