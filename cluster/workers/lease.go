package workers

import (
	"context"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/history"
)

// lease is an item that a worker has, or will get next. Only while it lasts does an answer count.
// It has no goroutine: [Pool.sendItems] and [Pool.watch] serve all leases of a worker.
type lease struct {
	*item
	ctx      context.Context // of the one who wants the answer
	link     *link
	key      itemKey
	token    string
	began    time.Time
	patience time.Duration

	// The pool's mutex guards these.
	done    func(reply) // nil: nobody waits for the reply any more
	timeout *time.Timer // withdraws an attempt that has a time limit of its own
	sent    bool
	awaited bool // another lease is not sent before this one has ended
	chunks  chunks
}

// itemKey is what an answer without a token says about its item.
type itemKey struct {
	Hub      history.TaskHub
	Kind     history.WorkKind
	Instance history.InstanceID
	TaskID   int32
}

// placePatience is how long an item waits until its worker has room.
const placePatience = 5 * time.Second

// runRequest asks a node to give an item to one of its workers.
type runRequest struct {
	Worker string
	Item   *item
}

func (p *Pool) handleRun(ctx context.Context, req runRequest) (r reply, err error) {
	if r = p.run(ctx, req); r.answer != nil {
		r.Encoded, err = proto.Marshal(r.answer)
		return r, err
	}
	return r, ctx.Err()
}

// run gives an item for an orchestrator or an entity to a worker as soon as it has room, and waits for the answer.
func (p *Pool) run(ctx context.Context, req runRequest) reply {
	replies := make(chan reply, 1)
	done := func(r reply) { replies <- r }
	if !p.start(ctx, req, done) {
		if r, started := p.startWhenRoom(ctx, req, done); !started {
			return r
		}
	}
	select {
	case r := <-replies:
		return r
	case <-ctx.Done():
		return reply{}
	}
}

// start gives an item for an orchestrator or an entity to a worker, if that has room now. See [Pool.lend].
func (p *Pool) start(ctx context.Context, req runRequest, done func(reply)) (started bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.find(req)
	if l == nil {
		return false
	}
	select {
	case l.places[req.Item.Work.Kind] <- struct{}{}:
		p.lend(ctx, l, req.Item, p.cfg.StepTimeout, done)
		return true
	default:
		return false
	}
}

// startWhenRoom is like [Pool.start], but waits for room. If it gives up, the reply says why.
func (p *Pool) startWhenRoom(ctx context.Context, req runRequest, done func(reply)) (_ reply, started bool) {
	p.mu.Lock()
	l := p.find(req)
	p.mu.Unlock()
	if l == nil {
		return reply{Refusal: "its worker has disconnected"}, false
	}
	select {
	case l.places[req.Item.Work.Kind] <- struct{}{}:
		p.mu.Lock()
		defer p.mu.Unlock()
		p.lend(ctx, l, req.Item, p.cfg.StepTimeout, done)
		return reply{}, true
	case <-time.After(placePatience):
		return l.refusal("is busy"), false
	case <-l.ctx.Done():
		return l.refusal("has disconnected"), false
	case <-ctx.Done():
		return reply{}, false
	}
}

// find returns the worker of a request; nil if it is gone. Call with mu held.
func (p *Pool) find(req runRequest) *link {
	links := p.links[req.Item.Work.Hub]
	if i := slices.IndexFunc(links, func(l *link) bool { return l.ID == req.Worker }); i >= 0 {
		return links[i]
	}
	return nil
}

// lend begins a lease. The caller has taken a place of the worker; the end of the lease frees it.
// Another goroutine calls done, once; done must not block. After ctx is done, the item does not leave any more.
// Call with mu held.
func (p *Pool) lend(ctx context.Context, l *link, it *item, patience time.Duration, done func(reply)) *lease {
	l.lent++
	le := &lease{
		item: it, ctx: ctx, link: l, key: itemKey{it.Work.Hub, it.Work.Kind, it.Position.Instance, it.TaskID},
		token: strconv.FormatUint(l.lent, 10) + l.tokenSuffix, began: time.Now(), patience: patience, done: done,
	}
	if it.Work.Kind == history.EntityWork && l.entitiesV1 {
		le.key.Instance = "" // the answer does not name it
	}
	l.leases[le] = struct{}{}
	if l.ctx.Err() != nil { // nothing may watch the worker any more
		go p.end(le, l.refusal("has disconnected"))
		return le
	}
	l.unsent = append(l.unsent, le)
	signal(l.wake)
	return le
}

// withdraw gives a lease an empty reply, unless it has had one. If the worker has the item, the lease goes on,
// because the protocol cannot take an item back.
func (p *Pool) withdraw(le *lease) {
	p.mu.Lock()
	done := le.done
	le.done = nil
	if !le.sent {
		p.release(le)
	}
	p.mu.Unlock()
	p.tell(done, reply{})
}

// end ends a lease, unless it has ended.
func (p *Pool) end(le *lease, r reply) {
	p.mu.Lock()
	done := le.done
	le.done = nil
	p.release(le)
	p.mu.Unlock()
	p.tell(done, r)
}

// tell passes a reply on, if somebody waits for it, and offers the room that its lease has left.
func (p *Pool) tell(done func(reply), r reply) {
	if done != nil {
		done(r)
	}
	p.offerRoom()
}

// release frees all that a lease holds, unless it has ended. Call with mu held.
func (p *Pool) release(le *lease) {
	l := le.link
	if _, lasts := l.leases[le]; !lasts {
		return
	}
	delete(l.leases, le)
	<-l.places[le.Work.Kind]
	if le.timeout != nil {
		le.timeout.Stop()
	}
	if !le.sent {
		l.unsent = without(l.unsent, le)
		return
	}
	l.chunkBytes -= le.chunks.bytes
	delete(p.byToken, le.token)
	if others := without(p.byKey[le.key], le); len(others) > 0 {
		p.byKey[le.key] = others
	} else {
		delete(p.byKey, le.key)
	}
	if le.awaited {
		for _, other := range p.links[l.Hub] { // a worker may have opened another stream on its connection
			signal(other.wake)
		}
	}
}

// without removes a lease from a list, in place. It is fast for the first one.
func without(leases []*lease, le *lease) []*lease {
	switch i := slices.Index(leases, le); {
	case i < 0:
		return leases
	case i == 0:
		leases[0] = nil
		return leases[1:]
	default:
		return slices.Delete(leases, i, i+1)
	}
}
