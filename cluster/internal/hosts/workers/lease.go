package workers

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
)

// lease is an item that a worker has, or will get next. Only while it lasts does an answer count.
// It has no goroutine: [Pool.sendItems] and [Pool.watch] serve all leases of a worker.
type lease struct {
	*item
	ctx      context.Context // ends when its leadership or its call ends
	link     *link
	key      itemKey
	token    string
	began    time.Time
	patience time.Duration
	// heartbeatTimeout is that of an attempt; 0: it has none.
	heartbeatTimeout time.Duration

	// The pool's mutex guards these.
	done       func(reply) // nil after it was called
	withdrawal *time.Timer // set once the timeout of an attempt has begun
	deadline   time.Time   // when that fires
	withdrawn  time.Time   // since when the worker has it although it has had its reply
	heartbeat  *time.Timer // set for an attempt with a heartbeat timeout, once it has begun
	sent       bool        // it has left the queue, and answers can find it
	number     uint64      // in the order in which the worker has got its items
	since      time.Time   // its time counts from then
	renewed    time.Time   // by its last heartbeat
	begun      bool        // only a heartbeat moves since
	overdue    bool        // its time has been over
	repeated   bool        // it was queued a second time
	waited     bool        // it had not begun when the worker disconnected
	awaited    bool        // another lease is not sent before this one has ended
	refused    bool        // its answer came with an expired token
	chunks     chunks
	inputBytes int           // of an activity
	slot       slots.Slot    // likewise
	depth      int           // how many activities the worker had with this one
	returned   chan struct{} // made when it is withdrawn; closed when it ends
}

// itemKey is what an answer without a token says about its item.
type itemKey struct {
	Hub      history.TaskHub
	Kind     history.WorkKind
	Instance history.InstanceID
	TaskID   int32
}

// lend begins a lease. The caller has taken a place of the worker; the end of the lease frees it.
// Another goroutine calls done, once; done must not block. After ctx is done, the item does not leave any more.
// Call with mu held.
func (p *Pool) lend(ctx context.Context, l *link, it *item, patience time.Duration, done func(reply)) *lease {
	le := &lease{
		item: it, ctx: ctx, link: l, key: itemKey{it.Work.Hub, it.Work.Kind, it.Position.Instance, it.TaskID},
		began: time.Now(), patience: patience, done: done,
	}
	le.since = le.began
	switch {
	case it.activity != nil:
		le.token = newAttemptToken(p.cfg.Self, it.activity.Attempt)
	case it.Work.Kind == history.EntityWork:
		le.token = newRunToken(p.cfg.Self, it)
	default:
		le.token = newToken(p.cfg.Self)
	}
	if it.Work.Kind == history.EntityWork && l.entitiesV1 {
		le.key.Instance = "" // the answer does not name it
	}
	l.leases[le] = struct{}{}
	if !l.takesItems() { // endAfterGrace may have returned already
		go p.end(le, l.refusal("has disconnected").asLeft())
		return le
	}
	if it.Work.Kind == history.EntityWork && (p.closing || p.draining && p.directory.wantedElsewhere(it.Work)) {
		go p.end(le, l.refusal("is connected to a node that stops"))
		return le
	}
	if it.Work.Kind == history.EntityWork || it.activity != nil && !p.slow.watching && p.HasWitnesses() {
		p.slow.watch()
	}
	l.queue = append(l.queue, le)
	chans.Signal(l.wake)
	return le
}

// wanted reports whether somebody waits for the answer. Call with the pool's mutex held.
func (le *lease) wanted() bool { return le.done != nil && le.ctx.Err() == nil }

// withdraw gives a lease an empty reply, unless it has had one. If the worker has the item, the lease goes on,
// because the protocol cannot take an item back.
func (p *Pool) withdraw(le *lease) {
	p.mu.Lock()
	p.unlockAndWithdraw(le, nil)
}

// unlockAndWithdraw is [Pool.withdraw] with a failure in the reply.
func (p *Pool) unlockAndWithdraw(le *lease, failure *history.Failure) {
	if !le.sent {
		p.release(le)
	} else if le.done != nil {
		le.returned, le.withdrawn = make(chan struct{}), time.Now()
	}
	p.unlockAndReply(le, reply{returned: le.returned, failure: failure})
}

// end ends a lease, unless it has ended.
func (p *Pool) end(le *lease, r reply) {
	p.mu.Lock()
	p.answers.keepIfNeeded(p.cfg.Log, le, r)
	p.release(le)
	p.unlockAndReply(le, r)
}

// unlockAndReply calls done, unless a lease has had its reply.
func (p *Pool) unlockAndReply(le *lease, r reply) {
	done := le.done
	le.done = nil
	p.startTimeouts(le.link)
	freesThread := le.mayAct() && le.link.threads() > 0 && le.link.hasFreeThread()
	p.mu.Unlock()
	if done != nil {
		done(r)
	}
	if le.Work.Kind == history.ActivityWork || freesThread {
		p.offerRoom() // its place or its bytes may be free now
	}
}

// release frees all that a lease holds, unless it has ended. Call with mu held.
func (p *Pool) release(le *lease) {
	l := le.link
	if _, lasts := l.leases[le]; !lasts {
		return
	}
	delete(l.leases, le)
	p.sendAwayIfDone(l)
	<-l.places[le.Work.Kind]
	if le.activity != nil {
		l.activities.bytes -= le.inputBytes
		l.activities.slots.Give(le.slot)
	}
	if le.withdrawal != nil {
		le.withdrawal.Stop()
	}
	if le.heartbeat != nil {
		le.heartbeat.Stop()
	}
	if le.returned != nil {
		close(le.returned)
	}
	if !le.sent || le.repeated {
		l.queue = without(l.queue, le)
	}
	if !le.sent {
		return
	}
	if l.backlog.remove(le); l.lost == le {
		l.lost = nil
	}
	l.chunkBytes, p.chunkBytes = l.chunkBytes-le.chunks.bytes, p.chunkBytes-le.chunks.bytes
	delete(p.byToken, le.token)
	if others := without(p.byKey[le.key], le); len(others) > 0 {
		p.byKey[le.key] = others
	} else {
		delete(p.byKey, le.key)
	}
	if le.awaited {
		for _, other := range p.links[l.Hub] { // a worker may have opened another stream on its connection
			chans.Signal(other.wake)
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
