package workers

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
)

// runRequest asks a node to give an item for an orchestrator or an entity to one of its workers.
type runRequest struct {
	Worker string
	Item   *item
}

// placePatience is how long an item waits until its worker has room.
const placePatience = 5 * time.Second

func (p *Pool) handleRun(ctx context.Context, req runRequest) (r reply, err error) {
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
		return reply{Refusal: "its worker has disconnected"}
	}
	select {
	case l.places[req.Item.Work.Kind] <- struct{}{}:
	case <-time.After(placePatience):
		return l.refusal("is busy")
	case <-l.ctx.Done():
		return l.refusal("has disconnected")
	case <-ctx.Done():
		return reply{}
	}
	replies := make(chan reply, 1)
	p.mu.Lock()
	le := p.lend(ctx, l, req.Item, p.cfg.limitOf(req.Item), func(r reply) { replies <- r })
	p.mu.Unlock()
	select {
	case r := <-replies:
		return r
	case <-ctx.Done():
		p.withdraw(le)
		return reply{}
	}
}

// tryStart gives an item to a worker if it has room now. It does not block; see [Pool.lend].
func (p *Pool) tryStart(ctx context.Context, req runRequest, done func(reply)) bool {
	l := p.find(req)
	if l == nil {
		return false
	}
	select {
	case l.places[req.Item.Work.Kind] <- struct{}{}:
	default:
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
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
