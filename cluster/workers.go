package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/lastwords"
	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/cluster/internal/rpc"
	"github.com/reprise-run/reprise/cluster/internal/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/leader"
)

// ConnectWorker serves a worker of the Durable Task protocol; see [workers.Pool.Connect].
func (n *Node) ConnectWorker(ctx context.Context, hello workers.Hello, send func(*durabletask.WorkItem) error) error {
	if n.layouts.Current() == nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, rpc.ErrNotReady)
	}
	return n.pool.Connect(ctx, hello, send)
}

// AnswerWorkItem takes the answer of a worker of any node; see [workers.Pool.Answer].
func (n *Node) AnswerWorkItem(ctx context.Context, a workers.Answer) error {
	return n.pool.Answer(ctx, a)
}

// AnswerRefused notes that the answer to a work item came with an expired token; see [workers.Pool.AnswerRefused].
func (n *Node) AnswerRefused(ctx context.Context, a workers.Answer, refusal error) error {
	return n.pool.AnswerRefused(ctx, a, refusal)
}

// StreamWorkItemHistory sends the past events of a work item; see [workers.Pool.StreamPast].
func (n *Node) StreamWorkItemHistory(ctx context.Context, from workers.Caller, id history.InstanceID, send func(*durabletask.HistoryChunk) error) error {
	return n.pool.StreamPast(ctx, from, id, send)
}

// Workers asks all nodes for their workers of a task hub.
func (n *Node) Workers(ctx context.Context, hub history.TaskHub) ([]history.Worker, error) {
	return n.pool.List(ctx, hub)
}

// KnownWorkers returns the workers of a task hub without asking, and without what they are running.
func (n *Node) KnownWorkers(hub history.TaskHub) []history.Worker { return n.directory.Workers(hub) }

// prepareWorkers makes the parts that run code on workers.
func (n *Node) prepareWorkers() {
	n.goNames = local.NewGoNames(n.log, n.data, n.members, n.layouts, n.bindingsChanged)
	n.pool, n.directory, n.executor = workers.New(workers.Config{
		Self: n.self, Dev: n.cfg.Dev, Process: n.process, Guard: n.code.guard, Memory: n.memory, OperationTimeout: n.cfg.WorkerOperationTimeout,
		ActivityGrace: n.cfg.WorkerActivityGrace, StepTimeout: n.cfg.WorkerStepTimeout, ActivityTimeout: n.cfg.WorkerActivityTimeout,
		Processes: n.members.Processes, Gone: n.members.Gone, BoundInGo: n.MayBind, Drained: n.drains.has, RPC: n.rpc, Log: n.log, Ctx: n.ctx, Tasks: &n.tasks,
		GoWorkers: n.gateway.Workers, GoSides: n.gateway.Sides, GoWorkerOf: n.gateway.WorkerOf, Changed: n.workersChanged, Room: func() { n.runner.WorkersHaveRoom() },
		TakeResult: func(r leader.ActivityResult) bool { return n.runner.TakeResult(r) },
		StoreIfAlone: func(file string, content []byte) error {
			if !n.isOnlyNode() {
				return nil
			}
			return n.data.ReplaceFile(file, content)
		},
		Retry: func() {
			for _, l := range n.replicas.Leaders() {
				l.RetryOnWorkers()
			}
		},
	}, n.goCode)
	if !n.isOnlyNode() {
		return
	}
	stored, err := lastwords.Load(n.cfg.FS, n.cfg.FS.PathJoin(n.cfg.DataDir, workers.SlowAttemptsFile))
	if err == nil && len(stored) > 0 {
		err = n.directory.WitnessStored(stored)
	}
	if err != nil {
		n.log.Warn("could not read which activities workers run; these may run again", "error", err)
	}
}

func (n *Node) isOnlyNode() bool {
	l := n.data.Record().Layout
	return l != nil && len(l.Nodes) == 1
}

// Leaders do not know which workers are connected. The node that answers a client adds that.

// maxNamedWorkers is how many workers a status names.
const maxNamedWorkers = 10

// withWorkers returns a status that says what workers have to do with the instance.
func (n *Node) withWorkers(in leader.Instance, hints nameHints) leader.Instance {
	if in.Status.Ended() {
		return in
	}
	work := history.WorkOf(in.Ref.Hub, in.Name, in.Version)
	in.OnWorker = in.OnWorker || n.isParkedBySDK(work, in.Causes) || in.HistoryEvents == 0 && n.leftToWorkers(work)
	if in.OnWorker {
		in.Workers = n.namedWorkers(work)
	}
	causes := n.withGoWorkers(work, in.Causes, in.OnWorker)
	if !in.OnWorker && !n.directory.AnyIn(work.Hub) && slices.Equal(causes, in.Causes) {
		return n.withReasons(work, in, hints)
	}
	// The record stays parked until the first turn has ended, and that may stand at a breakpoint.
	if i := slices.IndexFunc(causes, func(c history.Cause) bool { return c.Code == string(reason.WorkerCame) }); i >= 0 &&
		slices.ContainsFunc(causes, func(c history.Cause) bool { return c.Kind == history.WaitsForTurn && !c.Began.IsZero() }) {
		causes, in.Parked = slices.Delete(causes, i, i+1), ""
	}
	in.Causes, in.Waiting = n.causesWithWorkers(work.Hub, causes, in.OnWorker), nil
	if in.OnWorker && !slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return !isIdleTimer(c, in) }) {
		in.Causes = slices.Insert(in.Causes, 0, history.Cause{Kind: history.WaitsForEvent, OnWorker: true, Since: in.Updated})
	}
	for _, c := range in.Causes {
		in.Waiting = append(in.Waiting, c.String())
	}
	return n.withReasons(work, in, hints)
}

// entityWithWorkers returns the causes of an entity, and the workers that can continue it.
func (n *Node) entityWithWorkers(ref leader.InstanceRef, causes []history.Cause) ([]history.Cause, []string) {
	name, _ := ref.ID.Entity()
	work := history.Work{Hub: ref.Hub, Kind: history.EntityWork, Name: name}
	var named []string
	if n.leftToWorkers(work) || n.isParkedBySDK(work, causes) {
		causes, named = n.causesWithWorkers(ref.Hub, causes, true), n.namedWorkers(work)
	} else {
		causes = n.withGoWorkers(work, causes, false)
	}
	for i, c := range causes {
		causes[i] = n.withReason(work, c, nameHints{})
	}
	return causes, named
}

// causesWithWorkers returns a copy of causes with OnWorker set. onWorker says whether workers run their instance.
func (n *Node) causesWithWorkers(hub history.TaskHub, causes []history.Cause, onWorker bool) (all []history.Cause) {
	for _, c := range causes {
		switch {
		case c.More > 0:
		case c.Kind == history.WaitsForActivity:
			work := history.Work{Hub: hub, Kind: history.ActivityWork, Name: c.Target}
			c.OnWorker = !n.MayBind(n.boundAs(work))
			switch {
			case c.OnWorker && c.State == history.ActivityUnbound && !n.directory.Wants(work):
				c.Code, c.Subject, c.Reason = string(reason.ActivityUnbound), "", "no connected worker runs it, and no node binds it"
			case c.OnWorker && c.State == history.ActivityRunning && n.pool.HasWitnesses() && c.Node != string(n.self) && n.members.Gone(peer.NodeID(c.Node)):
				c.Code, c.Subject = string(reason.WorkerLostNode), c.Node
				c.Reason = fmt.Sprintf("node %s of its worker is gone; without an answer, it is queued again within %v, unless it still sends heartbeats", c.Node, n.pool.LongestGrace())
			case c.OnWorker && c.State == history.ActivityRunning && !n.directory.AnyIn(hub):
				c.Code, c.Subject = string(reason.LastWorkerLeft), ""
				c.Reason = fmt.Sprintf("its worker has disconnected; without an answer, it is queued again within %v, unless it still sends heartbeats, or only the token of the worker has expired", n.pool.LongestGrace())
			}
		default:
			c.OnWorker = onWorker
		}
		all = append(all, c)
	}
	return all
}

// troubleWithWorkers completes the reason of a group, and corrects its texts if workers run its code.
func (n *Node) troubleWithWorkers(hub history.TaskHub, t *history.Trouble) {
	why := reason.Code(t.Code).With(t.Subject)
	if t.Code == "" {
		why = reason.ReadGroup(t.Title, t.Detail)
	}
	c := history.Cause{Code: string(why.Code), Subject: why.Subject, Reason: t.Detail}
	work := history.WorkOf(hub, t.Name, t.Version)
	c.OnWorker = t.Kind == history.TroubleUnbound && why.Code.Is(reason.Unbound) && n.leftToWorkers(work)
	switch {
	case t.Kind == history.TroubleStuck && why.Code == reason.WorkersSilent: // they are not parked
	case n.troubleWithGoWorkers(hub, t, &c), !why.Code.OfWorkers() && !c.OnWorker:
	case n.directory.Wants(work):
		t.Title = fmt.Sprintf("the workers do not continue %v", work)
	default:
		t.Title = fmt.Sprintf("no worker runs %v", work)
	}
	c = n.withReason(work, c, nameHints{})
	if c.OnWorker && !c.NeedsPerson || c.Code == string(reason.WorkerCame) {
		t.Title = fmt.Sprintf("%v waits for its turn on a worker", work)
	}
	t.Code, t.Subject, t.NeedsPerson, t.Detail = c.Code, c.Subject, c.NeedsPerson, c.Reason
}

// isParkedBySDK reports whether the reason of a parked instance concerns workers of the Durable Task protocol.
func (n *Node) isParkedBySDK(work history.Work, causes []history.Cause) bool {
	i := slices.IndexFunc(causes, func(c history.Cause) bool { return c.Kind == history.WaitsForCode })
	if i < 0 {
		return false
	}
	code := reasonOf(causes[i]).Code
	return code == reason.WorkerBusy || code == reason.WorkerRefused || code.OfWorkers() && !n.goIndex.Has(work)
}

// leftToWorkers reports whether a worker asks for some work, and no Go program binds it.
func (n *Node) leftToWorkers(work history.Work) bool {
	return !n.MayBind(work) && (n.directory.Wants(work) || n.directory.Finishing(work) != nil)
}

func (n *Node) namedWorkers(work history.Work) []string {
	names := append(n.directory.Wanting(work), n.directory.Finishing(work)...)
	return names[:min(len(names), maxNamedWorkers)]
}

// awaitsNewToken reports whether a cause lacks a worker only because tokens have expired.
func (n *Node) awaitsNewToken(work history.Work, c history.Cause) bool {
	switch reason.Code(c.Code) {
	case reason.UnknownName, reason.NoWorker, reason.WorkerLeft:
	case reason.ActivityUnbound:
		work = history.Work{Hub: work.Hub, Kind: history.ActivityWork, Name: cmp.Or(c.Target, work.Name)}
	default:
		return false
	}
	return n.directory.Finishing(work) != nil && !n.directory.Wants(work)
}
