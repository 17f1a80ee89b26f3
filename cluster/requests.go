package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/cluster/internal/scheduled"
	"github.com/reprise-run/reprise/partition/leader"
)

// Requests about one instance or entity go to the leader of its partition, wherever that is.
// Their errors are those of the [leader.Leader]'s method, [ErrUnavailable], and the context's.
// They are repeated until ctx is done. One that changes something has or gets an identity, and takes effect once.

// LimitSearch limits how long requests with the context look for the leader of a partition that
// has none. Then they fail with [ErrNoLeader]. Otherwise they look until the context is done.
func LimitSearch(ctx context.Context, d time.Duration) context.Context {
	return route.LimitSearch(ctx, d)
}

// StartInstance starts an orchestration. It returns when the start is committed.
func (n *Node) StartInstance(ctx context.Context, req leader.StartRequest) (leader.StartAnswer, error) {
	if err := n.admitStart(ctx, &req); err != nil {
		return leader.StartAnswer{}, err
	}
	req.Refusal = n.admission.Check(ctx, req.Instance.Hub)
	return route.Start.Invoke(ctx, n.router, req)
}

// Execute starts an orchestration and waits for its end, both at the leader. If it fails, the
// start may be committed.
func (n *Node) Execute(ctx context.Context, req leader.StartRequest) (leader.Instance, error) {
	if err := n.admitStart(ctx, &req); err != nil {
		return leader.Instance{}, err
	}
	req.Refusal = n.admission.Check(ctx, req.Instance.Hub)
	return route.Execute.Invoke(ctx, n.router, req)
}

// admitStart returns when a start may go to its leader.
func (n *Node) admitStart(ctx context.Context, req *leader.StartRequest) error {
	if err := n.router.AwaitLayout(ctx); err != nil {
		return err
	}
	return n.admitQueued(ctx, req)
}

// Status reads an instance. It is linearizable.
func (n *Node) Status(ctx context.Context, req leader.StatusRequest) (leader.Instance, error) {
	in, err := route.Status.Invoke(ctx, n.router, req)
	return n.withWorkers(in, nameHints{}), err
}

// Wait returns when the instance is as the request wants it.
func (n *Node) Wait(ctx context.Context, req leader.WaitRequest) (leader.Instance, error) {
	return route.Wait.Await(ctx, n.router, req)
}

// Watch returns when the instance differs from what the caller has seen, or has ended. The
// caller passes what it saw last, and so never sees an older state after a newer one, even if
// the leader changes.
func (n *Node) Watch(ctx context.Context, req leader.WatchRequest) (leader.WatchAnswer, error) {
	a, err := route.Watch.Await(ctx, n.router, req)
	a.Instance = n.withWorkers(a.Instance, nameHints{})
	return a, err
}

// History reads a page of an execution's history. It is linearizable.
func (n *Node) History(ctx context.Context, req leader.HistoryRequest) (leader.HistoryPage, error) {
	return route.History.Invoke(ctx, n.router, req)
}

// Query asks an orchestration; it changes nothing. It is linearizable.
func (n *Node) Query(ctx context.Context, req leader.QueryRequest) (leader.QueryAnswer, error) {
	answer, err := route.Query.Invoke(ctx, n.router, req)
	if errors.Is(err, leader.ErrUnbound) && !errors.Is(err, leader.ErrNoLocal) {
		err = fmt.Errorf("%w; a query needs a running node or Go worker with the code", err)
	}
	return answer, err
}

// Update asks an orchestration to do something, and returns its reply. The request is repeated
// until there is one, but the orchestration does it only once.
func (n *Node) Update(ctx context.Context, req leader.UpdateRequest) (leader.UpdateReply, error) {
	return route.Update.Await(ctx, n.router, req)
}

// Raise raises an external event for an instance. It returns when the event is committed.
func (n *Node) Raise(ctx context.Context, req leader.RaiseRequest) error {
	_, err := route.Raise.Invoke(ctx, n.router, req)
	return err
}

// Cancel asks the orchestrator of an instance to end. It returns when the request is committed.
func (n *Node) Cancel(ctx context.Context, req leader.CancelRequest) error {
	_, err := route.Cancel.Invoke(ctx, n.router, req)
	return err
}

// CompleteActivity completes an activity from outside. It returns when that is committed.
// Error: [leader.ErrStale] if the result is not wanted any more.
func (n *Node) CompleteActivity(ctx context.Context, req leader.CompleteRequest) error {
	_, err := route.Complete.Invoke(ctx, n.router, req)
	return err
}

// HeartbeatActivity says that an attempt still runs, outside the cluster or on a worker of the Durable Task protocol.
// Errors: as for [Node.CompleteActivity].
func (n *Node) HeartbeatActivity(ctx context.Context, req leader.HeartbeatRequest) error {
	defer n.pool.KeepAlive(req.Token)()
	_, err := route.Heartbeat.Invoke(ctx, n.router, req)
	return err
}

// Signal asks an entity for an operation. It returns when the request is committed.
func (n *Node) Signal(ctx context.Context, req leader.SignalRequest) error {
	_, err := route.Signal.Invoke(ctx, n.router, req)
	return err
}

// Entity reads an entity. It is linearizable, and waits for no operation.
func (n *Node) Entity(ctx context.Context, req leader.EntityStatusRequest) (leader.Entity, error) {
	e, err := route.Entity.Invoke(ctx, n.router, req)
	e.State = scheduled.HideSeed(req.Entity.ID, e.State)
	if len(e.Causes) > 0 {
		e.Causes, _ = n.entityWithWorkers(req.Entity, e.Causes)
	}
	return e, err
}

// Send sends an event or an update to the open run of an instance, or to a new one. An update must have an identity.
// Errors: those of [leader.Leader.Send].
func (n *Node) Send(ctx context.Context, req leader.SendRequest) (leader.SendAnswer, error) {
	if err := n.admitStart(ctx, &req.Start); err != nil {
		return leader.SendAnswer{}, err
	}
	send, hub := route.Send.Invoke, req.Start.Instance.Hub
	if req.Update {
		send = route.SendUpdate.Await
	}
	if n.layouts.Hub(hub).Limits.LimitStarts() { // a message for an open run must not use up a start
		req.Start.Refusal = &leader.LimitError{Limit: "the start is not admitted yet"}
		if a, err := send(ctx, n.router, req); !errors.Is(err, leader.ErrHubLimit) {
			return a, err
		}
	}
	req.Start.Refusal = n.admission.Check(ctx, hub)
	return send(ctx, n.router, req)
}
