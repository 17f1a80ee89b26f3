package leader

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Wait returns when the instance has the status that the request waits for. The entry that
// changes the status wakes the waiter; there is no polling.
func (l *Leader) Wait(ctx context.Context, req api.WaitRequest) (api.Instance, error) {
	rd := &l.loop.readers
	w := &waiter{untilEnd: req.Ended, orSuspended: req.OrSuspended, run: req.Run, told: make(chan *notice, 1)}
	if err := rd.waiters.add(req.Instance, w); err != nil {
		return api.Instance{}, err
	}
	defer rd.waiters.remove(req.Instance, w)
	status := api.StatusRequest{Instance: req.Instance, Run: req.Run, Payloads: req.Payloads}
	if !rd.willBeTold(ctx, req.Instance, w) {
		if err := rd.confirm(ctx); err != nil {
			return api.Instance{}, err
		}
		if in, err := rd.statusWithin(ctx, status); err != nil || w.satisfied(in) {
			return in, err
		}
	}
	n, err := receive(ctx, w.told, rd.ended)
	if err != nil {
		return api.Instance{}, err
	}
	return rd.describeTold(ctx, status, n)
}

// Execute starts an orchestration and waits for its end, like [Leader.Start] and then
// [Leader.Wait]. It costs less: the waiter exists before the orchestration can end, so nothing
// has to be read or confirmed. If Start keeps an existing instance, Execute waits for that one.
// A request with an identity can be repeated, also while it waits.
func (l *Leader) Execute(ctx context.Context, req api.StartRequest) (api.Instance, error) {
	rd := &l.loop.readers
	w := &waiter{untilEnd: true, run: api.Run(req.Execution), told: make(chan *notice, 1)}
	if err := rd.waiters.add(req.Instance, w); err != nil {
		return api.Instance{}, err
	}
	defer rd.waiters.remove(req.Instance, w)
	answer, err := l.Start(ctx, req)
	if err != nil {
		return api.Instance{}, err
	}
	// The first look at told saves the question to the loop. The second is needed because the
	// instance may end while the loop answers: then the loop does not know it any more.
	if len(w.told) == 0 && (answer.Execution != req.Execution || !rd.willBeTold(ctx, req.Instance, w)) && len(w.told) == 0 {
		// Another request started it, or an earlier copy of this one.
		return l.Wait(ctx, api.WaitRequest{Instance: req.Instance, Run: api.Run(answer.Execution), Ended: true, Payloads: true})
	}
	n, err := receive(ctx, w.told, rd.ended)
	if err != nil {
		return api.Instance{}, err
	}
	if n.custom || n.state.Execution != req.Execution {
		return rd.describeTold(ctx, api.StatusRequest{Instance: req.Instance, Payloads: true}, n)
	}
	in := n.state // other waiters share the notice
	in.Input = req.Input
	return in, nil
}

// describeTold reads the instance that a waiter was told about.
func (rd *readers) describeTold(ctx context.Context, status api.StatusRequest, n *notice) (api.Instance, error) {
	in, err := rd.statusWithin(ctx, status)
	if err == nil && in.Execution == n.state.Execution || errors.Is(err, api.ErrNotLeading) || err != nil && ctx.Err() != nil {
		return in, err
	}
	return n.state, nil // another execution has replaced it, so its input is gone
}

// willBeTold reports whether the loop is certain to tell an added waiter. It is if the instance
// is in the leader's memory: then an entry that is still to come, or to be applied, ends it.
// Nothing has to be read or confirmed in that case. False means that it is not known.
func (rd *readers) willBeTold(ctx context.Context, ref api.InstanceRef, w *waiter) bool {
	q := &tellQuestion{ref, w, make(chan bool, 1)}
	if rd.inputs.push(q, requestInputs) != nil {
		return false
	}
	select {
	case yes := <-q.answer:
		return yes
	case <-ctx.Done():
	case <-rd.ended:
	}
	return false
}

// tellQuestion is an input: whether the loop will tell a waiter.
type tellQuestion struct {
	ref    api.InstanceRef
	w      *waiter
	answer chan bool // capacity 1
}

func (q *tellQuestion) fail() { q.answer <- false }

func (q *tellQuestion) handle(l *loop) error {
	in := l.instances.loaded[q.ref]
	live := in != nil && in.record != nil && in.entity == nil && !in.record.Status.Ended() &&
		(q.w.untilEnd || in.record.ShownStatus() == history.Pending) && q.w.matches(in.record.StartedAs())
	q.answer <- live || l.willTell(q.ref, q.w)
	return nil
}

// willTell reports whether an entry that is not applied yet tells a waiter.
func (l *loop) willTell(ref api.InstanceRef, w *waiter) bool {
	tells := func(n *notice) bool { return n.instance == ref && w.matches(n.started) && w.satisfied(n.state) }
	for _, e := range l.inFlight {
		if slices.ContainsFunc(e.notices, tells) {
			return true
		}
	}
	return slices.ContainsFunc(l.state.open.notices, tells)
}

// waiters holds the calls that wait for a status. It is safe for concurrent use.
type waiters struct {
	mu    sync.Mutex // protects the fields below
	by    map[api.InstanceRef][]*waiter
	count int
	limit int
}

// waiter waits until an instance is no longer Pending, or has ended.
type waiter struct {
	untilEnd    bool
	orSuspended bool
	run         api.Run      // only this one counts; empty: any
	told        chan *notice // capacity 1
}

// matches reports whether w waits for the instance that was started as the given execution.
func (w *waiter) matches(started history.ExecutionID) bool {
	return w.run.Check(started) == nil
}

func (w *waiter) satisfied(in api.Instance) bool {
	return in.Status.Ended() || !w.untilEnd && (in.Begun || w.orSuspended && in.Status == history.Suspended)
}

// add adds a waiter. The caller must then check the present status: the waiter is told only of
// entries that are applied from now on.
func (ws *waiters) add(ref api.InstanceRef, w *waiter) error {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.count >= ws.limit {
		return api.ErrOverloaded
	}
	ws.count++
	ws.by[ref] = append(ws.by[ref], w)
	return nil
}

// remove removes a waiter, unless it was told and removed before.
func (ws *waiters) remove(ref api.InstanceRef, w *waiter) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if i := slices.Index(ws.by[ref], w); i >= 0 {
		ws.removeAt(ref, i)
	}
}

func (ws *waiters) removeAt(ref api.InstanceRef, i int) {
	all := ws.by[ref]
	last := len(all) - 1
	all[i] = all[last]
	all[last] = nil
	ws.count--
	if last == 0 {
		delete(ws.by, ref)
		return
	}
	ws.by[ref] = all[:last]
}

// tell tells the waiters of an instance, and removes them.
func (ws *waiters) tell(n *notice) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for i := len(ws.by[n.instance]) - 1; i >= 0; i-- {
		if w := ws.by[n.instance][i]; w.matches(n.started) && w.satisfied(n.state) {
			w.told <- n
			ws.removeAt(n.instance, i)
		}
	}
}

func (ws *waiters) len() int {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.count
}
