package workers

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/internal/peer"
)

// errand takes an item from worker to worker, until one answers. Each step starts the next, so only one goroutine
// uses it at a time. While a worker on this node has the item, none does.
type errand struct {
	*Executor
	ctx    context.Context
	item   *item
	parked bool
	done   func(reply, error)
	began  time.Time
	pause  time.Duration // before the next round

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
	(&errand{Executor: e, ctx: ctx, item: it, parked: parked, done: done, began: time.Now(), pause: firstPause}).askNext()
}

// askNext asks the best worker that this round has not asked.
func (e *errand) askNext() {
	if err := e.ctx.Err(); err != nil {
		e.done(reply{}, err)
		return
	}
	c, busy := e.directory.choose(e.item, e.asked)
	if c == nil {
		e.endRound(busy)
		return
	}
	req, replied := runRequest{c.ID, e.item}, func(r reply) { e.replied(c, r) }
	if peer.NodeID(c.Node) != e.cfg.Self {
		e.waiters.Go(func() { replied(e.askElsewhere(c, req)) })
	} else if !e.pool.start(e.ctx, req, replied) {
		e.waiters.Go(func() { replied(e.pool.run(e.ctx, req)) })
	}
}

// askElsewhere gives the item to a worker on another node, and waits for the reply.
func (e *errand) askElsewhere(c *candidate, req runRequest) reply {
	whileAlive, cancel := context.WithCancel(e.ctx)
	defer cancel()
	defer context.AfterFunc(c.node, cancel)()
	r, err := call[reply](whileAlive, e.cfg, peer.NodeID(c.Node), methodRun, req, placePatience+e.cfg.StepTimeout+callPatience)
	if err == nil && r.Refusal == "" && r.Limit == 0 {
		r.answer, err = decodeAnswer(e.item.Work.Kind, r.Encoded)
	}
	if m, ok := r.answer.(*durabletask.OrchestratorResponse); ok {
		if r.episode, err = e.item.Position.episode(m); err != nil { // a node of another version has accepted it
			return reply{Refusal: fmt.Sprintf("worker %s sent an invalid answer: %v", c.Name, err)}
		}
	}
	if err != nil && e.ctx.Err() == nil {
		return reply{Refusal: fmt.Sprintf("worker %s is out of reach: %v", c.Name, err)}
	}
	return r
}

func (e *errand) replied(c *candidate, r reply) {
	e.directory.ended(c, e.item, r)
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
	case !e.directory.Wants(e.item.Work):
		e.done(r, noWorkerError(fmt.Sprintf("no worker is connected that runs %v", e.item.Work)))
	case r.Limit > 0 && r.Refusal == "" && !busy:
		e.done(r, nil)
	case busy || e.parked || time.Since(e.began)+pause > askPatience:
		signal(e.directory.postponed)
		e.done(r, noWorkerError(cmp.Or(r.Refusal, "its workers are busy, or do not answer")))
	default:
		e.asked, e.refused, e.pause = nil, reply{}, 2*pause
		time.AfterFunc(pause, e.askNext)
	}
}

// await calls start, and waits until it has called done, or until ctx is done.
func await[T any](ctx context.Context, start func(done func(T, error))) (T, error) {
	var value, none T
	ended := make(chan error, 1)
	start(func(v T, err error) {
		value = v
		ended <- err
	})
	select {
	case err := <-ended:
		return value, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
