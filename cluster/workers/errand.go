package workers

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/internal/peer"
)

// errand offers an item to one worker after another, until one answers. It needs no lock: each callback starts the next.
type errand struct {
	executor *Executor
	ctx      context.Context
	item     *item
	parked   bool
	done     func(reply, error)
	began    time.Time
	pause    time.Duration // before the next round

	// A round asks each worker once. refused has its last refusal and its highest limit.
	asked   []*candidate
	refused reply
}

const (
	// firstPause is how long a worker does not get again what it has refused. The pause doubles each time.
	firstPause = 200 * time.Millisecond
	// askPatience is how long the executor asks workers again before it lets the instance be parked.
	askPatience = 2 * time.Second
)

// startErrand has a worker do an item. It does not block, and calls done once, from any goroutine. The reply has
// the answer, or a limit if the item is too large for all workers.
func (e *Executor) startErrand(ctx context.Context, it *item, parked bool, done func(reply, error)) {
	if it.bytes() > maxItemBytes {
		done(reply{Limit: maxItemBytes}, nil)
		return
	}
	(&errand{executor: e, ctx: ctx, item: it, parked: parked, done: done, began: time.Now(), pause: firstPause}).askNext()
}

// askNext asks the best worker that this round has not asked.
func (e *errand) askNext() {
	if err := e.ctx.Err(); err != nil {
		e.done(reply{}, err)
		return
	}
	c, busy := e.executor.directory.choose(e.item, e.asked)
	if c == nil {
		e.endRound(busy)
		return
	}
	e.executor.ask(e.ctx, c, e.item, func(r reply) { e.replied(c, r) })
}

func (e *errand) replied(c *candidate, r reply) {
	e.executor.directory.ended(c, e.item, r)
	if r.answer != nil {
		e.done(r, e.ctx.Err())
		return
	}
	e.asked = append(e.asked, c)
	e.refused = reply{Refusal: cmp.Or(r.Refusal, e.refused.Refusal), Limit: max(r.Limit, e.refused.Limit)}
	e.askNext()
}

// endRound gives up, or plans another round. busy says whether a worker was left out for lack of room.
func (e *errand) endRound(busy bool) {
	switch r, pause := e.refused, e.pause; {
	case !e.executor.directory.Wants(e.item.Work):
		e.done(r, noWorkerError(fmt.Sprintf("no worker is connected that runs %v", e.item.Work)))
	case r.Limit > 0 && r.Refusal == "" && !busy:
		e.done(r, nil)
	case busy || e.parked || time.Since(e.began)+pause > askPatience:
		signal(e.executor.directory.postponed)
		e.done(r, noWorkerError(cmp.Or(r.Refusal, "its workers are busy, or do not answer")))
	default:
		e.asked, e.refused, e.pause = nil, reply{}, 2*pause
		time.AfterFunc(pause, e.askNext)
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
	r, err := call[reply](whileAlive, e.cfg, peer.NodeID(c.Node), methodRun, req, placePatience+e.cfg.StepTimeout+callPatience)
	if err == nil && r.Refusal == "" && r.Limit == 0 {
		r.answer, err = decodeAnswer(req.Item.Work.Kind, r.Encoded)
	}
	if m, ok := r.answer.(*durabletask.OrchestratorResponse); ok {
		if r.episode, err = req.Item.Position.episode(m); err != nil { // a node of another version has accepted it
			return reply{Refusal: fmt.Sprintf("worker %s sent an invalid answer: %v", c.Name, err)}
		}
	}
	if err != nil && ctx.Err() == nil {
		return reply{Refusal: fmt.Sprintf("worker %s is out of reach: %v", c.Name, err)}
	}
	return r
}
