package manage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/dispatch"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/schedules"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/why"
)

// Diagnosis looks across the other rooms: why a run does not move, what needs a person, which code is in use.
// It also reads histories for preflight.
type Diagnosis struct {
	runs    *Runs
	flow    *Flow
	repairs *Repairs
	admin   *Admin
	hubs    *Hubs

	self      peer.NodeID
	log       *slog.Logger
	clock     func() time.Time
	memory    memory.Budget
	members   *local.Members
	layouts   *local.Layouts
	router    *route.Router
	hosts     *dispatch.Hosts
	code      *dispatch.Code
	explainer *dispatch.Explainer
	inspector *workers.Inspector
	directory *workers.Directory
	trees     *family.Trees
	differing schedules.Differing // finds the schedules that differ from their code
}

// failoverTimeout is how long [Diagnosis.Why] and previews wait for a leader. It is longer than a failover.
const failoverTimeout = 4 * time.Second

// Why says why an orchestration or an entity does not move. A partition without a leader is an answer, not
// an error. Errors: [api.ErrNotFound], and [rpc.ErrUnavailable] while this node belongs to no cluster.
func (dg *Diagnosis) Why(ctx context.Context, ref api.InstanceRef) (why.Answer, error) {
	return why.Explain(ref.Hub, ref.ID, func(id history.InstanceID) (why.Facts, error) {
		facts, err := dg.readFacts(ctx, api.InstanceRef{Hub: ref.Hub, ID: id})
		if errors.Is(err, api.ErrNotFound) && id != ref.ID {
			return why.Facts{Missing: true}, nil
		}
		facts.Causes = dg.explainer.WithLostConnections(ref.Hub, id, facts.Causes)
		facts.CodecWait = func(c history.Cause, w *history.Worker) string {
			return dg.hosts.CodecWait(ctx, api.InstanceRef{Hub: ref.Hub, ID: id}, c, w)
		}
		facts.ToCheckBelow = func() ([]history.InstanceID, bool) {
			return dg.trees.ToCheckBelow(ctx, api.InstanceRef{Hub: ref.Hub, ID: id})
		}
		facts.Batches = func() ([]history.BatchStatus, error) {
			return dg.batchesOf(ctx, api.InstanceRef{Hub: ref.Hub, ID: id}, facts.Name)
		}
		facts.Preview = dg.rewindPreviews(ctx, ref.Hub)
		facts.WorkerOf = func(c history.Cause) *history.Worker {
			return dg.workerOf(ctx, api.InstanceRef{Hub: ref.Hub, ID: id}, c)
		}
		facts.Meant = func(c history.Cause) string {
			return dg.explainer.SimilarName(history.WorkOf(ref.Hub, c.Name, c.Version), c, dispatch.NameHints{})
		}
		return facts, err
	})
}

// batchesOf implements [why.Facts].Batches. An entity has no name, nor has a run whose leader does not answer.
func (dg *Diagnosis) batchesOf(ctx context.Context, ref api.InstanceRef, name string) ([]history.BatchStatus, error) {
	if name == "" {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, batchTimeout)
	defer cancel()
	in, err := dg.runs.Status(ctx, api.StatusRequest{Instance: ref})
	if err != nil {
		return nil, family.UnlessGone(err)
	}
	return dg.runs.batchesSoon(ctx, in)
}

// rewindPreviews implements [why.Facts].Preview.
func (dg *Diagnosis) rewindPreviews(ctx context.Context, hub history.TaskHub) func(history.InstanceID, history.Change) (history.Preview, error) {
	return func(id history.InstanceID, c history.Change) (history.Preview, error) {
		ctx, cancel := context.WithTimeout(ctx, failoverTimeout)
		defer cancel()
		p, err := dg.repairs.Preview(ctx, api.InstanceRef{Hub: hub, ID: id}, c)
		if errors.Is(err, api.ErrNotFound) {
			return history.Preview{Refusal: err.Error()}, nil
		}
		return p, err
	}
}

// readFacts asks the leader of an instance.
func (dg *Diagnosis) readFacts(ctx context.Context, ref api.InstanceRef) (why.Facts, error) {
	read := dg.orchestrationFacts
	if ref.ID.IsEntity() {
		read = dg.entityFacts
	}
	limited, cancel := context.WithTimeout(ctx, failoverTimeout)
	defer cancel()
	facts, err := read(limited, ref)
	unanswered := errors.Is(err, route.ErrNoLeader) || errors.Is(err, context.DeadlineExceeded)
	if p, known := dg.router.PartitionOf(ref); unanswered && known && ctx.Err() == nil {
		return why.Facts{Causes: []history.Cause{dg.noLeaderCause(p)}}, nil
	}
	return facts, err
}

// orchestrationFacts reads what [Diagnosis.Why] needs to know of an orchestration.
func (dg *Diagnosis) orchestrationFacts(ctx context.Context, ref api.InstanceRef) (why.Facts, error) {
	in, err := dg.runs.Status(ctx, api.StatusRequest{Instance: ref})
	if err != nil {
		return why.Facts{}, err
	}
	in.Causes = slices.DeleteFunc(in.Causes, func(c history.Cause) bool { return dispatch.IsIdleTimer(c, in) })
	if !slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return c.More == 0 }) && !in.Status.Ended() {
		in.Causes = []history.Cause{{Kind: history.WaitsForCancel, Since: in.Updated, Until: in.Deadline}}
	}
	in.Causes = dg.explainer.WithDrains(history.WorkOf(ref.Hub, in.Name, in.Version), in.Causes)
	dg.addQueuePositions(ctx, ref, in.Causes)
	return why.Facts{
		Name: in.Name, Status: in.Status, Failure: in.Failure, Causes: in.Causes, Untaken: in.Untaken, ToCheck: in.ToCheck, Sections: in.Sections, OnWorker: in.OnWorker, Quiet: in.Quiet, Workers: in.Workers,
		Canary: dg.layouts.Hub(ref.Hub).Canary, GoWorkers: dg.hosts.GoWorkersOf(history.WorkOf(ref.Hub, in.Name, in.Version)),
		Canceling: !in.CancelRequested.IsZero(), Deadline: in.Deadline, Release: in.Release, OtherReleases: in.OtherReleases, KeptForCheck: in.KeptForCheck,
		Earlier: in.Earlier, HasDroppedEvents: in.HasDroppedEvents,
	}, nil
}

// entityFacts reads what [Diagnosis.Why] needs to know of an entity.
func (dg *Diagnosis) entityFacts(ctx context.Context, ref api.InstanceRef) (why.Facts, error) {
	e, err := route.Entity.Invoke(ctx, dg.router, api.EntityStatusRequest{Entity: ref})
	if err != nil {
		return why.Facts{}, err
	}
	causes, workers := dg.explainer.EntityCauses(ref, e.Causes)
	name, _ := ref.ID.Entity()
	causes = dg.explainer.WithDrains(history.Work{Hub: ref.Hub, Kind: history.EntityWork, Name: name}, causes)
	if e.LockedBy != "" {
		causes = append(causes, history.Cause{Kind: history.WaitsForUnlock, Target: string(e.LockedBy), Task: &e.Section})
	}
	if e.Backlog > 0 {
		causes = append(causes, history.Cause{Kind: history.WaitsForTurn, Reason: fmt.Sprintf("a backlog of %d", e.Backlog)})
	}
	node, until := dg.directory.HeldBeyondNode(ref.Hub, ref.ID)
	return why.Facts{Causes: causes, Workers: workers, LostNode: node, HeldUntil: until}, nil
}

// noLeaderCause is the cause of all instances in a partition whose leader does not answer.
func (dg *Diagnosis) noLeaderCause(partition uint32) history.Cause {
	p, _ := dg.layouts.Current().Group(partition)
	var nodes []string
	for _, name := range p.Replicas {
		state := " is up"
		if dg.members.Gone(name) {
			state = " is down"
		}
		nodes = append(nodes, string(name)+state)
	}
	reason := fmt.Sprintf("as node %s sees it, %s", dg.self, strings.Join(nodes, ", "))
	return history.Cause{Kind: history.WaitsForLeader, Target: fmt.Sprint(partition), Reason: reason}
}

// workerOf returns the worker that has a running attempt or step; see [why.Facts].
func (dg *Diagnosis) workerOf(ctx context.Context, ref api.InstanceRef, c history.Cause) *history.Worker {
	if !c.OnWorker && !c.OnGoWorker && !dg.directory.AnyIn(ref.Hub) {
		return nil
	}
	w := dg.inspector.WorkerOf(ctx, ref.Hub, ref.ID, c)
	if w != nil || !c.OnGoWorker || c.Kind != history.WaitsForActivity {
		return w
	}
	// The attempt may just have ended, or its worker may just have claimed it.
	again, err := dg.readFacts(ctx, ref)
	if err != nil || !slices.ContainsFunc(again.Causes, func(now history.Cause) bool {
		return now.State == history.ActivityRunning && *now.Task == *c.Task && now.Attempt == c.Attempt && now.Began.Equal(c.Began) && now.Node == c.Node
	}) {
		return nil
	}
	return &history.Worker{Go: &history.GoWorker{}}
}

// positionTimeout is how long [Diagnosis.Why] waits for the owner of a queue.
const positionTimeout = 2 * time.Second

// addQueuePositions adds what the owner of its queue knows to the causes of an instance.
func (dg *Diagnosis) addQueuePositions(ctx context.Context, ref api.InstanceRef, causes []history.Cause) {
	i := slices.IndexFunc(causes, func(c history.Cause) bool { return c.Kind == history.WaitsForQueue && c.Queue != nil })
	if i < 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, positionTimeout)
	defer cancel()
	c := &causes[i]
	a, err := route.QueuePosition.Invoke(ctx, dg.router, api.PositionRequest{Instance: ref, Queue: c.Target, Key: c.Queue.Key})
	if err != nil {
		c.Reason = fmt.Sprintf("the owner of the queue does not answer: %v", err)
		return
	}
	c.Queue, c.State = &a.Position, a.State
	if a.State == history.QueueRunEnding && slices.Index(a.Position.Holders, ref.ID) == 0 {
		c.Reason = "an activity of the run that it replaced is still ending"
	}
}
