package dispatch

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/reason"
)

// Explainer adds to the status of a run what the hosts have to do with its wait. Leaders do not know which workers are
// connected, so the node that answers a client does that. It only reads, and is safe for concurrent use.
type Explainer struct {
	self      peer.NodeID
	hosts     *Hosts
	members   *local.Members
	drains    *Drains
	directory *workers.Directory
	pool      *workers.Pool
	goIndex   *rollout.Index
	goNames   *local.GoNames
}

// NewExplainer returns the explainer for a node's hosts.
func NewExplainer(h *Hosts) *Explainer {
	return &Explainer{self: h.self, hosts: h, members: h.members, drains: &h.Drains, directory: h.Directory, pool: h.Pool, goIndex: h.GoIndex, goNames: h.GoNames}
}

// maxNamedWorkers is how many workers a status names.
const maxNamedWorkers = 10

// Instance returns a status that says what workers have to do with the instance.
func (ex *Explainer) Instance(in api.Instance, hints NameHints) api.Instance {
	if in.Status.Ended() {
		return in
	}
	work := history.WorkOf(in.Ref.Hub, in.Name, in.Version)
	in.OnWorker = in.OnWorker || ex.isParkedBySDK(work, in.Causes) || in.HistoryEvents == 0 && ex.hosts.leftToWorkers(work)
	if in.OnWorker {
		in.Workers = ex.namedWorkers(work)
	}
	causes := ex.withGoWorkers(work, in.Causes, in.OnWorker)
	if !in.OnWorker && !ex.directory.AnyIn(work.Hub) && slices.Equal(causes, in.Causes) {
		return ex.withReasons(work, in, hints)
	}
	// The record stays parked until the first turn has ended, and that may stand at a breakpoint.
	if i := slices.IndexFunc(causes, func(c history.Cause) bool { return c.Code == string(reason.WorkerCame) }); i >= 0 &&
		slices.ContainsFunc(causes, func(c history.Cause) bool { return c.Kind == history.WaitsForTurn && !c.Began.IsZero() }) {
		causes, in.Parked = slices.Delete(causes, i, i+1), ""
	}
	in.Causes, in.Waiting = ex.causesWithWorkers(work.Hub, causes, in.OnWorker), nil
	if in.OnWorker && !slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return !IsIdleTimer(c, in) }) {
		in.Causes = slices.Insert(in.Causes, 0, history.Cause{Kind: history.WaitsForEvent, OnWorker: true, Since: in.Updated})
	}
	for _, c := range in.Causes {
		in.Waiting = append(in.Waiting, c.String())
	}
	return ex.withReasons(work, in, hints)
}

// EntityCauses returns the causes of an entity, and the workers that can continue it.
func (ex *Explainer) EntityCauses(ref api.InstanceRef, causes []history.Cause) ([]history.Cause, []string) {
	name, _ := ref.ID.Entity()
	work := history.Work{Hub: ref.Hub, Kind: history.EntityWork, Name: name}
	var named []string
	if ex.hosts.leftToWorkers(work) || ex.isParkedBySDK(work, causes) {
		causes, named = ex.causesWithWorkers(ref.Hub, causes, true), ex.namedWorkers(work)
	} else {
		causes = ex.withGoWorkers(work, causes, false)
	}
	for i, c := range causes {
		causes[i] = ex.withReason(work, c, NameHints{})
	}
	return causes, named
}

// causesWithWorkers returns a copy of causes with OnWorker set. onWorker says whether workers run their instance.
func (ex *Explainer) causesWithWorkers(hub history.TaskHub, causes []history.Cause, onWorker bool) (all []history.Cause) {
	for _, c := range causes {
		switch {
		case c.More > 0:
		case c.Kind == history.WaitsForActivity:
			work := history.Work{Hub: hub, Kind: history.ActivityWork, Name: c.Target}
			c.OnWorker = !ex.hosts.MayBind(ex.hosts.BoundAs(work))
			switch {
			case c.OnWorker && c.State == history.ActivityUnbound && !ex.directory.Wants(work):
				c.Code, c.Subject, c.Reason = string(reason.ActivityUnbound), "", "no connected worker runs it, and no node binds it"
			case c.OnWorker && c.State == history.ActivityRunning && ex.pool.HasWitnesses() && c.Node != string(ex.self) && ex.members.Gone(peer.NodeID(c.Node)):
				c.Code, c.Subject = string(reason.WorkerLostNode), c.Node
				c.Reason = fmt.Sprintf("node %s of its worker is gone; without an answer, it is queued again within %v, unless it still sends heartbeats", c.Node, ex.pool.LongestGrace())
			case c.OnWorker && c.State == history.ActivityRunning && !ex.directory.AnyIn(hub):
				c.Code, c.Subject = string(reason.LastWorkerLeft), ""
				c.Reason = fmt.Sprintf("its worker has disconnected; without an answer, it is queued again within %v, unless it still sends heartbeats, or only the token of the worker has expired", ex.pool.LongestGrace())
			}
		default:
			c.OnWorker = onWorker
		}
		all = append(all, c)
	}
	return all
}

// Trouble completes the reason of a group, and corrects its texts if workers run its code.
func (ex *Explainer) Trouble(hub history.TaskHub, t *history.Trouble) {
	why := reason.Code(t.Code).With(t.Subject)
	if t.Code == "" {
		why = reason.ReadGroup(t.Title, t.Detail)
	}
	c := history.Cause{Code: string(why.Code), Subject: why.Subject, Reason: t.Detail}
	work := history.WorkOf(hub, t.Name, t.Version)
	c.OnWorker = t.Kind == history.TroubleUnbound && why.Code.Is(reason.Unbound) && ex.hosts.leftToWorkers(work)
	switch {
	case t.Kind == history.TroubleStuck && why.Code == reason.WorkersSilent: // they are not parked
	case ex.troubleWithGoWorkers(hub, t, &c), !why.Code.OfWorkers() && !c.OnWorker:
	case ex.directory.Wants(work):
		t.Title = fmt.Sprintf("the workers do not continue %v", work)
	default:
		t.Title = fmt.Sprintf("no worker runs %v", work)
	}
	c = ex.withReason(work, c, NameHints{})
	if c.OnWorker && !c.NeedsPerson || c.Code == string(reason.WorkerCame) {
		t.Title = fmt.Sprintf("%v waits for its turn on a worker", work)
	}
	t.Code, t.Subject, t.NeedsPerson, t.Detail = c.Code, c.Subject, c.NeedsPerson, c.Reason
}

// isParkedBySDK reports whether the reason of a parked instance concerns workers of the Durable Task protocol.
func (ex *Explainer) isParkedBySDK(work history.Work, causes []history.Cause) bool {
	i := slices.IndexFunc(causes, func(c history.Cause) bool { return c.Kind == history.WaitsForCode })
	if i < 0 {
		return false
	}
	code := reasonOf(causes[i]).Code
	return code == reason.WorkerBusy || code == reason.WorkerRefused || code.OfWorkers() && !ex.goIndex.Has(work)
}

// namedWorkers returns the first workers that ask for some work, or still finish it.
func (ex *Explainer) namedWorkers(work history.Work) []string {
	names := append(ex.directory.Wanting(work), ex.directory.Finishing(work)...)
	return names[:min(len(names), maxNamedWorkers)]
}

// awaitsNewToken reports whether a cause lacks a worker only because tokens have expired.
func (ex *Explainer) awaitsNewToken(work history.Work, c history.Cause) bool {
	switch reason.Code(c.Code) {
	case reason.UnknownName, reason.NoWorker, reason.WorkerLeft:
	case reason.ActivityUnbound:
		work = history.Work{Hub: work.Hub, Kind: history.ActivityWork, Name: cmp.Or(c.Target, work.Name)}
	default:
		return false
	}
	return ex.directory.Finishing(work) != nil && !ex.directory.Wants(work)
}
