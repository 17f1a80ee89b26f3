package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/admission"
	"github.com/reprise-run/reprise/cluster/internal/dispatch"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/cluster/internal/manage/scheduled"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/internal/freeze"
)

// Runs starts, reads, lists and steers orchestrations and entities.
//
// A request about one of them goes to the leader of its partition, and is repeated until ctx is done. One that changes
// something has or gets an identity, and takes effect once. Errors are those of the leader's method, [rpc.ErrUnavailable],
// and the context's.
type Runs struct {
	taskHub        history.TaskHub
	layouts        *local.Layouts
	router         *route.Router
	admission      *admission.Gate
	code           *dispatch.Code
	explainer      *dispatch.Explainer
	pool           *workers.Pool
	trees          *family.Trees
	queuesDeclared chan struct{} // closed when the cluster knows the queues of the registry
}

// StartInstance starts an orchestration. It returns when the start is committed.
func (rs *Runs) StartInstance(ctx context.Context, req api.StartRequest) (api.StartAnswer, error) {
	if err := rs.admitStart(ctx, &req); err != nil {
		return api.StartAnswer{}, err
	}
	req.Refusal = rs.admission.Check(ctx, req.Instance.Hub)
	return route.Start.Invoke(ctx, rs.router, req)
}

// Execute starts an orchestration and waits for its end, both at the leader. If it fails, the
// start may be committed.
func (rs *Runs) Execute(ctx context.Context, req api.StartRequest) (api.Instance, error) {
	if err := rs.admitStart(ctx, &req); err != nil {
		return api.Instance{}, err
	}
	req.Refusal = rs.admission.Check(ctx, req.Instance.Hub)
	return route.Execute.Invoke(ctx, rs.router, req)
}

// admitStart returns when a start may go to its leader.
func (rs *Runs) admitStart(ctx context.Context, req *api.StartRequest) error {
	if err := rs.router.AwaitLayout(ctx); err != nil {
		return err
	}
	return rs.admitQueued(ctx, req)
}

// Status reads an instance. It is linearizable.
func (rs *Runs) Status(ctx context.Context, req api.StatusRequest) (api.Instance, error) {
	in, err := route.Status.Invoke(ctx, rs.router, req)
	return rs.explainer.Instance(in, dispatch.NameHints{}), err
}

// Wait returns when the instance is as the request wants it.
func (rs *Runs) Wait(ctx context.Context, req api.WaitRequest) (api.Instance, error) {
	return route.Wait.Await(ctx, rs.router, req)
}

// Watch returns when the instance differs from what the caller has seen, or has ended. The
// caller passes what it saw last, and so never sees an older state after a newer one, even if
// the leader changes.
func (rs *Runs) Watch(ctx context.Context, req api.WatchRequest) (api.WatchAnswer, error) {
	a, err := route.Watch.Await(ctx, rs.router, req)
	a.Instance = rs.explainer.Instance(a.Instance, dispatch.NameHints{})
	return a, err
}

// History reads a page of an execution's history. It is linearizable.
func (rs *Runs) History(ctx context.Context, req api.HistoryRequest) (api.HistoryPage, error) {
	return route.History.Invoke(ctx, rs.router, req)
}

// Query asks an orchestration; it changes nothing. It is linearizable.
func (rs *Runs) Query(ctx context.Context, req api.QueryRequest) (api.QueryAnswer, error) {
	answer, err := route.Query.Invoke(ctx, rs.router, req)
	if errors.Is(err, contract.ErrUnbound) && !errors.Is(err, contract.ErrNoLocal) {
		err = fmt.Errorf("%w; a query needs a running node or worker with the code", err)
	}
	return answer, err
}

// Update asks an orchestration to do something, and returns its reply. The request is repeated
// until there is one, but the orchestration does it only once.
func (rs *Runs) Update(ctx context.Context, req api.UpdateRequest) (api.UpdateReply, error) {
	return route.Update.Await(ctx, rs.router, req)
}

// Raise raises an external event for an instance. It returns when the event is committed.
func (rs *Runs) Raise(ctx context.Context, req api.RaiseRequest) error {
	_, err := route.Raise.Invoke(ctx, rs.router, req)
	return err
}

// Cancel asks the orchestrator of an instance to end. It returns when the request is committed.
func (rs *Runs) Cancel(ctx context.Context, req api.CancelRequest) error {
	_, err := route.Cancel.Invoke(ctx, rs.router, req)
	return err
}

// CompleteActivity completes an activity from outside. It returns when that is committed.
// Error: [api.ErrStale] if the result is not wanted any more.
func (rs *Runs) CompleteActivity(ctx context.Context, req api.CompleteRequest) error {
	_, err := route.Complete.Invoke(ctx, rs.router, req)
	return explainStale(err)
}

// HeartbeatActivity says that an attempt still runs, outside the cluster or on a worker of the Durable Task protocol.
// Errors: as for [Runs.CompleteActivity].
func (rs *Runs) HeartbeatActivity(ctx context.Context, req api.HeartbeatRequest) error {
	defer rs.pool.KeepAlive(req.Token)()
	_, err := route.Heartbeat.Invoke(ctx, rs.router, req)
	return explainStale(err)
}

// explainStale tells the holder of a token why its attempt may be stale.
func explainStale(err error) error {
	if errors.Is(err, api.ErrStale) {
		return fmt.Errorf("%w: the activity has finished, was canceled, or has a newer attempt", err)
	}
	return err
}

// Signal asks an entity for an operation. It returns when the request is committed.
func (rs *Runs) Signal(ctx context.Context, req api.SignalRequest) error {
	_, err := route.Signal.Invoke(ctx, rs.router, req)
	return err
}

// Entity reads an entity. It is linearizable, and waits for no operation.
func (rs *Runs) Entity(ctx context.Context, req api.EntityStatusRequest) (api.Entity, error) {
	e, err := route.Entity.Invoke(ctx, rs.router, req)
	e.State = scheduled.HideSeed(req.Entity.ID, e.State)
	if len(e.Causes) > 0 {
		e.Causes, _ = rs.explainer.EntityCauses(req.Entity, e.Causes)
	}
	return e, err
}

// Send sends an event or an update to the open run of an instance, or to a new one. An update must have an identity.
// Errors: those of [leader.Leader.Send].
func (rs *Runs) Send(ctx context.Context, req api.SendRequest) (api.SendAnswer, error) {
	if err := rs.admitStart(ctx, &req.Start); err != nil {
		return api.SendAnswer{}, err
	}
	send, hub := route.Send.Invoke, req.Start.Instance.Hub
	if req.Update {
		send = route.SendUpdate.Await
	}
	if rs.layouts.Hub(hub).Limits.LimitStarts() { // a message for an open run must not use up a start
		req.Start.Refusal = &api.LimitError{Limit: "the start is not admitted yet"}
		if a, err := send(ctx, rs.router, req); !errors.Is(err, api.ErrHubLimit) {
			return a, err
		}
	}
	req.Start.Refusal = rs.admission.Check(ctx, hub)
	return send(ctx, rs.router, req)
}

// admitQueued returns when a start may go to its leader, as far as its queue is concerned. The node must have a layout.
func (rs *Runs) admitQueued(ctx context.Context, req *api.StartRequest) error {
	entry := cmp.Or(req.Queue, history.QueueOfTags(req.Tags))
	if entry == nil {
		return nil
	}
	if err := decision.CheckQueueTags(req.Tags); err != nil && req.Queue == nil { // a restart has the queue of its run
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if err := checkQueueEntry(entry, rs.layouts.FormatLevel()); err != nil {
		return err
	}
	declares := func(q reprise.Queue) bool { return q.Name() == entry.Queue }
	if entry.Limits != nil || req.Instance.Hub != rs.taskHub || !slices.ContainsFunc(rs.code.Registry.Queues(), declares) {
		return nil
	}
	if rs.layouts.Freeze().Stage != freeze.Thawed { // the declaration waits for the thaw
		return nil
	}
	// The start must not be refused because it overtakes the declaration of this node.
	select {
	case <-rs.queuesDeclared:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait until the node has declared queue %q: %w", entry.Queue, ctx.Err())
	}
}
