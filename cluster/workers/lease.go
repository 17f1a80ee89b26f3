package workers

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/history"
)

// lease is an item that a worker has. Only while it lasts does an answer count.
type lease struct {
	*item
	link     *link
	key      itemKey
	token    string
	patience time.Duration
	timeout  *time.Timer
	over     chan struct{} // closed when the lease has ended
	reply    reply         // is set before that

	// The pool's mutex guards these.
	withdrawn bool // nobody waits for the answer
	chunks    chunks
}

// itemKey is what an answer without a token says about its item.
type itemKey struct {
	Hub      history.TaskHub
	Kind     history.WorkKind
	Instance history.InstanceID
	TaskID   int32
}

const (
	// placePatience is how long an item waits until its worker has room.
	placePatience = 5 * time.Second
	// A worker that stops closes its stream first, and then answers what it has. Code with effects gets
	// stopGrace for that. An activity gets up to LastWorkerGrace, as long as no other worker could run it.
	stopGrace       = time.Second
	LastWorkerGrace = 30 * time.Second
)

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
	places := l.places[req.Item.Work.Kind]
	select { // the usual case needs no timer
	case places <- struct{}{}:
		return p.lend(ctx, l, req.Item, p.cfg.StepTimeout)
	default:
	}
	select {
	case places <- struct{}{}:
		return p.lend(ctx, l, req.Item, p.cfg.StepTimeout)
	case <-time.After(placePatience):
		return l.refusal("is busy")
	case <-l.ctx.Done():
		return l.refusal("has disconnected")
	case <-ctx.Done():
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

// lend sends an item to a worker and waits for the answer. The caller has taken a place of the worker; the end of
// the lease frees it. If ctx ends first, the lease goes on, because the protocol cannot take an item back.
func (p *Pool) lend(ctx context.Context, l *link, it *item, patience time.Duration) reply {
	le := &lease{
		item: it, link: l, key: itemKey{it.Work.Hub, it.Work.Kind, it.Position.Instance, it.TaskID},
		token: rand.Text() + "@" + string(p.cfg.Self), patience: patience, timeout: time.NewTimer(patience), over: make(chan struct{}),
	}
	if it.Work.Kind == history.EntityWork && l.entitiesV1 {
		le.key.Instance = "" // the answer does not name it
	}
	if r, sent := p.send(ctx, le); !sent {
		p.end(le, r)
		return r
	}
	if p.await(ctx, le) {
		return le.reply
	}
	p.mu.Lock()
	le.withdrawn = true
	p.mu.Unlock()
	go p.await(p.cfg.Ctx, le) // not in Tasks, because leaders do not wait for their episodes either
	return reply{}
}

// send begins a lease and sends its item. If it cannot, it says why.
func (p *Pool) send(ctx context.Context, le *lease) (_ reply, sent bool) {
	l := le.link
	if !le.fits(l) {
		return reply{Limit: l.itemBytes}, false
	}
	m, err := le.messageFor(l, le.token)
	if err != nil {
		return l.refusal("did not get it: " + err.Error()), false
	}
	for {
		out, earlier := l.out, p.begin(le)
		if earlier != nil {
			out = nil
		}
		select {
		case out <- m:
			return reply{}, true
		case <-earlier:
		case <-le.timeout.C:
			return p.expire(le), false
		case <-l.ctx.Done():
			return l.refusal("has disconnected"), false
		case <-ctx.Done():
			return reply{}, false
		}
	}
}

// begin lets answers find a lease. But a worker that may omit tokens must not have two items with one key, because
// its answers would look the same. Then begin returns a channel that is closed when the earlier lease has ended.
func (p *Pool) begin(le *lease) (earlier <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, other := range p.byKey[le.key] {
		if !other.link.sendsTokens && other.link.caller == le.link.caller {
			return other.over
		}
	}
	p.byToken[le.token], p.byKey[le.key] = le, append(p.byKey[le.key], le)
	return nil
}

// await waits until a lease has ended, and ends it if the worker takes too long or is gone. It returns false if
// ctx is done first.
func (p *Pool) await(ctx context.Context, le *lease) bool {
	disconnected := le.link.ctx.Done()
	var since time.Time
	var check <-chan time.Time
	for {
		select {
		case <-le.over:
			return true
		case <-ctx.Done():
			return false
		case <-le.timeout.C:
			p.end(le, p.expire(le))
		case <-disconnected:
			disconnected, since, check = nil, time.Now(), time.Tick(stopGrace/20)
		case <-check:
			if time.Since(since) >= p.grace(le) {
				p.end(le, le.link.refusal("has disconnected"))
			}
		}
	}
}

// grace returns how long a worker may still answer after it has disconnected.
func (p *Pool) grace(le *lease) time.Duration {
	replaced := p.directory.Wants(le.Work)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case le.Work.Kind == history.OrchestratorWork && replaced && !le.link.omitsTokens:
		return 0
	case le.Work.Kind == history.ActivityWork && !replaced && !le.withdrawn:
		return LastWorkerGrace
	}
	return stopGrace
}

// expire returns the reply for an item whose time is over. It disconnects a worker that has never sent a token:
// either it answers nothing at all, or its late answer could be taken for that of the next item.
func (p *Pool) expire(le *lease) reply {
	l := le.link
	p.cfg.Log.Warn("worker did not answer in time", "worker", l.Name, "taskhub", string(l.Hub), "instance", string(le.Position.Instance),
		"name", le.Work.Name, "limit", le.patience)
	p.mu.Lock()
	defer p.mu.Unlock()
	if !l.sendsTokens {
		l.disconnect(fmt.Errorf("%w within %v for %v of instance %q", ErrSilent, le.patience, le.Work, le.Position.Instance))
	}
	return l.refusal(fmt.Sprintf("did not answer within %v", le.patience))
}

// end ends a lease, unless it has ended.
func (p *Pool) end(le *lease, r reply) {
	p.mu.Lock()
	select {
	case <-le.over:
		p.mu.Unlock()
		return
	default:
	}
	le.timeout.Stop()
	delete(p.byToken, le.token)
	p.byKey[le.key] = slices.DeleteFunc(p.byKey[le.key], func(other *lease) bool { return other == le })
	if len(p.byKey[le.key]) == 0 {
		delete(p.byKey, le.key)
	}
	le.link.chunkBytes -= le.chunks.bytes
	<-le.link.places[le.Work.Kind]
	le.reply = r
	close(le.over)
	p.mu.Unlock()
	if le.Work.Kind == history.ActivityWork {
		p.offerRoom()
	}
}
