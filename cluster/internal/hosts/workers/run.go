package workers

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/reason"
)

// runRequest asks a node to give an item for an orchestrator or an entity to one of its workers.
type runRequest struct {
	Worker string
	Item   *item
}

// placePatience is how long items wait at a worker that takes none of them, if there is another worker.
const placePatience = 5 * time.Second

// turnstile lets one item of a name at a time wait for a place at a worker. Channels serve in order, so the names take
// turns, and the items of each keep their order. The pool's mutex guards the numbers.
type turnstile struct {
	first           chan struct{} // capacity 1
	waiting, passed int
}

func (p *Pool) handleRun(ctx context.Context, _ peer.NodeID, req runRequest) (r reply, err error) {
	if r = p.run(ctx, req); r.answer != nil {
		r.Encoded, err = proto.Marshal(r.answer)
		return r, err
	}
	return r, ctx.Err()
}

// run gives an item to a worker as soon as it has room, and waits for the reply.
func (p *Pool) run(ctx context.Context, req runRequest) reply {
	l := p.find(req)
	if l == nil {
		return refusedFor(reason.WorkerLeft.With())
	}
	replies := make(chan reply, 1)
	le, ok := p.lendInTurn(ctx, l, req.Item, func(r reply) { replies <- r })
	switch {
	case ok:
	case ctx.Err() != nil:
		return reply{}
	case l.ctx.Err() != nil:
		return l.refusal("has disconnected").asLeft()
	default:
		return refusedFor(reason.WorkerBusy.With(l.Name))
	}
	select {
	case r := <-replies:
		return r
	case <-ctx.Done():
		p.withdraw(le)
		return reply{}
	}
}

// lendInTurn waits for a place at a worker, and lends it the item. It reports whether it has.
func (p *Pool) lendInTurn(ctx context.Context, l *link, it *item, done func(reply)) (*lease, bool) {
	waiting, giveUp := context.WithCancel(ctx)
	p.mu.Lock()
	t := l.turnstiles[it.Work]
	if t == nil {
		t = &turnstile{first: make(chan struct{}, 1)}
		l.turnstiles[it.Work] = t
	}
	t.waiting++
	passed := t.passed
	var patience *time.Timer // not in the select below, where each tick would cost the item its position
	patience = time.AfterFunc(placePatience, func() {
		others := len(p.directory.Wanting(it.Work)) > 1
		p.mu.Lock()
		defer p.mu.Unlock()
		if others && t.passed == passed {
			giveUp()
		} else if passed = t.passed; waiting.Err() == nil {
			patience.Reset(placePatience)
		}
	})
	p.mu.Unlock()
	enter := func(room chan struct{}) bool {
		select {
		case room <- struct{}{}:
			return true
		case <-waiting.Done():
		case <-l.ctx.Done():
		}
		return false
	}
	ok := enter(t.first)
	if ok {
		defer func() { <-t.first }()
		ok = enter(l.places[it.Work.Kind])
	}
	giveUp()
	p.mu.Lock()
	defer p.mu.Unlock()
	patience.Stop()
	if t.waiting--; t.waiting == 0 {
		delete(l.turnstiles, it.Work)
	}
	if !ok {
		return nil, false
	}
	t.passed++
	return p.lend(ctx, l, it, p.cfg.limitOf(it), done), true
}

// tryStart gives an item to a worker if it has room now. It does not block; see [Pool.lend].
func (p *Pool) tryStart(ctx context.Context, req runRequest, done func(reply)) bool {
	l := p.find(req)
	p.mu.Lock()
	defer p.mu.Unlock()
	if l == nil || l.turnstiles[req.Item.Work] != nil {
		return false
	}
	select {
	case l.places[req.Item.Work.Kind] <- struct{}{}:
	default:
		return false
	}
	p.lend(ctx, l, req.Item, p.cfg.limitOf(req.Item), done)
	return true
}

// find returns the worker of a request; nil if it is gone.
func (p *Pool) find(req runRequest) *link {
	p.mu.Lock()
	defer p.mu.Unlock()
	links := p.links[req.Item.Work.Hub]
	if i := slices.IndexFunc(links, func(l *link) bool { return l.ID == req.Worker }); i >= 0 {
		return links[i]
	}
	return nil
}
