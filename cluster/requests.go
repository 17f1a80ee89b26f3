package cluster

import (
	"context"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// Requests about one instance or entity go to the leader of its partition, wherever that is.
// Their errors are those of the [leader.Leader]'s method, [ErrUnavailable], and the context's.
// They are repeated until ctx is done. One that changes something has or gets an identity, and takes effect once.

// StartInstance starts an orchestration. It returns when the start is committed.
func (n *Node) StartInstance(ctx context.Context, req leader.StartRequest) (leader.StartAnswer, error) {
	req.Refusal = n.admission.check(ctx, req.Instance.Hub)
	return invoke(ctx, n.router, startRequest, req)
}

// Execute starts an orchestration and waits for its end, both at the leader. If it fails, the
// start may be committed.
func (n *Node) Execute(ctx context.Context, req leader.StartRequest) (leader.Instance, error) {
	req.Refusal = n.admission.check(ctx, req.Instance.Hub)
	return invoke(ctx, n.router, executeRequest, req)
}

// Status reads an instance. It is linearizable.
func (n *Node) Status(ctx context.Context, req leader.StatusRequest) (leader.Instance, error) {
	in, err := invoke(ctx, n.router, statusRequest, req)
	return n.withWorkers(in), err
}

// Wait returns when the instance is as the request wants it.
func (n *Node) Wait(ctx context.Context, req leader.WaitRequest) (leader.Instance, error) {
	return await(ctx, n.router, waitRequest, req)
}

// Watch returns when the instance differs from what the caller has seen, or has ended. The
// caller passes what it saw last, and so never sees an older state after a newer one, even if
// the leader changes.
func (n *Node) Watch(ctx context.Context, req leader.WatchRequest) (leader.WatchAnswer, error) {
	a, err := await(ctx, n.router, watchRequest, req)
	a.Instance = n.withWorkers(a.Instance)
	return a, err
}

// History reads a page of an execution's history. It is linearizable.
func (n *Node) History(ctx context.Context, req leader.HistoryRequest) (leader.HistoryPage, error) {
	return invoke(ctx, n.router, historyRequest, req)
}

// Query asks an orchestration; it changes nothing. It is linearizable.
func (n *Node) Query(ctx context.Context, req leader.QueryRequest) (leader.QueryAnswer, error) {
	return invoke(ctx, n.router, queryRequest, req)
}

// Update asks an orchestration to do something, and returns its reply. The request is repeated
// until there is one, but the orchestration does it only once.
func (n *Node) Update(ctx context.Context, req leader.UpdateRequest) (leader.UpdateReply, error) {
	return await(ctx, n.router, updateRequest, req)
}

// Raise raises an external event for an instance. It returns when the event is committed.
func (n *Node) Raise(ctx context.Context, req leader.RaiseRequest) error {
	_, err := invoke(ctx, n.router, raiseRequest, req)
	return err
}

// Cancel asks the orchestrator of an instance to end. It returns when the request is committed.
func (n *Node) Cancel(ctx context.Context, req leader.CancelRequest) error {
	_, err := invoke(ctx, n.router, cancelRequest, req)
	return err
}

// CompleteActivity completes an activity from outside. It returns when that is committed.
// Error: [leader.ErrStale] if the result is not wanted any more.
func (n *Node) CompleteActivity(ctx context.Context, req leader.CompleteRequest) error {
	_, err := invoke(ctx, n.router, completeRequest, req)
	return err
}

// HeartbeatActivity says that an activity that is completed from outside still runs. Errors:
// as for [Node.CompleteActivity].
func (n *Node) HeartbeatActivity(ctx context.Context, req leader.HeartbeatRequest) error {
	_, err := invoke(ctx, n.router, heartbeatRequest, req)
	return err
}

// Signal asks an entity for an operation. It returns when the request is committed.
func (n *Node) Signal(ctx context.Context, req leader.SignalRequest) error {
	_, err := invoke(ctx, n.router, signalRequest, req)
	return err
}

// Entity reads an entity. It is linearizable, and waits for no operation.
func (n *Node) Entity(ctx context.Context, req leader.EntityStatusRequest) (leader.Entity, error) {
	return invoke(ctx, n.router, entityRequest, req)
}

var (
	startRequest = request[leader.StartRequest, leader.StartAnswer]{
		method:   "instance/start",
		instance: func(q leader.StartRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.StartRequest) *leader.RequestIdentity { return &q.Identity },
		call:     (*leader.Leader).Start,
	}
	executeRequest = request[leader.StartRequest, leader.Instance]{
		method:   "instance/execute",
		instance: startRequest.instance,
		identity: startRequest.identity,
		call:     (*leader.Leader).Execute,
	}
	terminateRequest = request[leader.TerminateRequest, struct{}]{
		method:   "instance/terminate",
		instance: func(q leader.TerminateRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.TerminateRequest) *leader.RequestIdentity { return &q.Identity },
		call: func(l *leader.Leader, ctx context.Context, q leader.TerminateRequest) (struct{}, error) {
			return struct{}{}, l.Terminate(ctx, q)
		},
	}
	raiseRequest = request[leader.RaiseRequest, struct{}]{
		method:   "instance/raise",
		instance: func(q leader.RaiseRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.RaiseRequest) *leader.RequestIdentity { return &q.Identity },
		call: func(l *leader.Leader, ctx context.Context, q leader.RaiseRequest) (struct{}, error) {
			return struct{}{}, l.Raise(ctx, q)
		},
	}
	statusRequest = request[leader.StatusRequest, leader.Instance]{
		method:   "instance/status",
		instance: func(q leader.StatusRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Status,
	}
	waitRequest = request[leader.WaitRequest, leader.Instance]{
		method:   "instance/wait",
		instance: func(q leader.WaitRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Wait,
	}
	historyRequest = request[leader.HistoryRequest, leader.HistoryPage]{
		method:   "instance/history",
		instance: func(q leader.HistoryRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).History,
		encode:   encodeHistoryPage,
		decode:   decodeHistoryPage,
	}
	cancelRequest = request[leader.CancelRequest, struct{}]{
		method:   "instance/cancel",
		instance: func(q leader.CancelRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.CancelRequest) *leader.RequestIdentity { return &q.Identity },
		call: func(l *leader.Leader, ctx context.Context, q leader.CancelRequest) (struct{}, error) {
			return struct{}{}, l.Cancel(ctx, q)
		},
	}
	watchRequest = request[leader.WatchRequest, leader.WatchAnswer]{
		method:   "instance/watch",
		instance: func(q leader.WatchRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Watch,
	}
	updateRequest = request[leader.UpdateRequest, leader.UpdateReply]{
		method:   "instance/update",
		instance: func(q leader.UpdateRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Update,
	}
	queryRequest = request[leader.QueryRequest, leader.QueryAnswer]{
		method:   "instance/query",
		instance: func(q leader.QueryRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Query,
	}
	signalRequest = request[leader.SignalRequest, struct{}]{
		method:   "entity/signal",
		instance: func(q leader.SignalRequest) leader.InstanceRef { return q.Entity },
		identity: func(q *leader.SignalRequest) *leader.RequestIdentity { return &q.Identity },
		call: func(l *leader.Leader, ctx context.Context, q leader.SignalRequest) (struct{}, error) {
			return struct{}{}, l.Signal(ctx, q)
		},
	}
	entityRequest = request[leader.EntityStatusRequest, leader.Entity]{
		method:   "entity/status",
		instance: func(q leader.EntityStatusRequest) leader.InstanceRef { return q.Entity },
		call:     (*leader.Leader).Entity,
	}
	completeRequest = request[leader.CompleteRequest, struct{}]{
		method:   "activity/complete",
		instance: func(q leader.CompleteRequest) leader.InstanceRef { return tokenRef(q.Token) },
		identity: func(q *leader.CompleteRequest) *leader.RequestIdentity { return &q.Identity },
		call: func(l *leader.Leader, ctx context.Context, q leader.CompleteRequest) (struct{}, error) {
			return struct{}{}, l.CompleteByToken(ctx, q)
		},
	}
	heartbeatRequest = request[leader.HeartbeatRequest, struct{}]{
		method:   "activity/heartbeat",
		instance: func(q leader.HeartbeatRequest) leader.InstanceRef { return tokenRef(q.Token) },
		call: func(l *leader.Leader, ctx context.Context, q leader.HeartbeatRequest) (struct{}, error) {
			return struct{}{}, l.HeartbeatByToken(ctx, q)
		},
	}
)

func tokenRef(t history.AttemptToken) leader.InstanceRef {
	return leader.InstanceRef{Hub: t.Hub, ID: t.Instance}
}
