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

// run gives an item for an orchestrator or an entity to a worker, and waits for the answer.
func (p *Pool) run(ctx context.Context, req runRequest) reply {
	l := p.find(req.Item.Work.Hub, req.Worker)
	if l == nil {
		return reply{Refusal: "its worker has disconnected"}
	}
	if r, taken := l.takePlace(ctx, req.Item.Work.Kind); !taken {
		return r
	}
	replies := make(chan reply, 1)
	p.mu.Lock()
	le := p.lend(l, req.Item, p.cfg.StepTimeout, func(r reply) { replies <- r })
	p.mu.Unlock()
	select {
	case r := <-replies:
		return r
	case <-ctx.Done():
		p.withdraw(le)
		return reply{}
	}
}

func (p *Pool) find(hub history.TaskHub, id string) *link {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.IndexFunc(p.links[hub], func(l *link) bool { return l.ID == id }); i >= 0 {
		return p.links[hub][i]
	}
	return nil
}

// takePlace waits until the worker has room for an item. If it takes no place, the reply says why.
func (l *link) takePlace(ctx context.Context, kind history.WorkKind) (_ reply, taken bool) {
	select { // the usual case needs no timer
	case l.places[kind] <- struct{}{}:
		return reply{}, true
	default:
	}
	select {
	case l.places[kind] <- struct{}{}:
		return reply{}, true
	case <-time.After(placePatience):
		return l.refusal("is busy"), false
	case <-l.ctx.Done():
		return l.refusal("has disconnected"), false
	case <-ctx.Done():
		return reply{}, false
	}
}

// lend begins a lease. The caller has taken a place of the worker; the end of the lease frees it.
// Another goroutine calls done, once. It must not block. Call with mu held.
func (p *Pool) lend(l *link, it *item, patience time.Duration, done func(reply)) *lease {
	l.lent++
	le := &lease{
		item: it, link: l, key: itemKey{it.Work.Hub, it.Work.Kind, it.Position.Instance, it.TaskID},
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
