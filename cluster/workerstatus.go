package cluster

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/cluster/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// Leaders do not know which workers are connected. The node that answers a client adds that.

// maxNamedWorkers is how many workers a status names.
const maxNamedWorkers = 10

// withWorkers returns a status that says what workers have to do with the instance.
func (n *Node) withWorkers(in leader.Instance) leader.Instance {
	if in.Status.Ended() || !in.OnWorker && !n.directory.AnyIn(in.Ref.Hub) && !workers.IsReason(in.Parked) {
		return in
	}
	work := history.WorkOf(in.Ref.Hub, in.Name, in.Version)
	in.OnWorker = in.OnWorker || workers.IsReason(in.Parked) || in.HistoryEvents == 0 && n.leftToWorkers(work)
	if in.OnWorker {
		in.Workers = n.namedWorkers(work)
	}
	in.Causes, in.Waiting = n.causesWithWorkers(work.Hub, in.Causes, in.OnWorker), nil
	pending := func(c history.Cause) bool { return c.Kind != history.WaitsForTimer || !c.Until.Equal(in.Deadline) }
	if in.OnWorker && !slices.ContainsFunc(in.Causes, pending) {
		in.Causes = slices.Insert(in.Causes, 0, history.Cause{Kind: history.WaitsForEvent, OnWorker: true, Since: in.Updated})
	}
	for _, c := range in.Causes {
		in.Waiting = append(in.Waiting, c.String())
	}
	return in
}

// entityWithWorkers returns the causes of an entity, and the workers that can continue it.
func (n *Node) entityWithWorkers(ref leader.InstanceRef, causes []history.Cause) ([]history.Cause, []string) {
	name, _ := ref.ID.Entity()
	work := history.Work{Hub: ref.Hub, Kind: history.EntityWork, Name: name}
	if !n.leftToWorkers(work) && !slices.ContainsFunc(causes, func(c history.Cause) bool { return workers.IsReason(c.Reason) }) {
		return causes, nil
	}
	return n.causesWithWorkers(ref.Hub, causes, true), n.namedWorkers(work)
}

// causesWithWorkers returns a copy of causes with OnWorker set. onWorker says whether workers run their instance.
func (n *Node) causesWithWorkers(hub history.TaskHub, causes []history.Cause, onWorker bool) (all []history.Cause) {
	for _, c := range causes {
		switch {
		case c.More > 0:
		case c.Kind == history.WaitsForActivity:
			work := history.Work{Hub: hub, Kind: history.ActivityWork, Name: c.Target}
			c.OnWorker = !n.goNames.has(work)
			switch {
			case c.OnWorker && c.State == history.ActivityUnbound && !n.directory.Wants(work):
				c.Reason = "no connected worker runs it, and no node binds it"
			case c.OnWorker && c.State == history.ActivityRunning && !n.directory.AnyIn(hub):
				c.Reason = fmt.Sprintf("its worker has disconnected; without an answer, it is queued again within %v", n.pool.LongestGrace())
			}
		default:
			c.OnWorker = onWorker
		}
		all = append(all, c)
	}
	return all
}

// troubleWithWorkers corrects the texts of a group of parked instances, if workers run them.
func (n *Node) troubleWithWorkers(hub history.TaskHub, t *history.Trouble) {
	switch work := history.WorkOf(hub, t.Name, t.Version); {
	case t.Kind != history.TroubleUnbound || !workers.IsReason(t.Detail):
	case n.directory.Wants(work):
		t.Title = fmt.Sprintf("the workers do not continue %v", work)
	default:
		t.Title = fmt.Sprintf("no worker runs %v", work)
	}
}

// leftToWorkers reports whether a worker asks for some work, and no node binds it.
func (n *Node) leftToWorkers(work history.Work) bool {
	return !n.goNames.has(work) && n.directory.Wants(work)
}

func (n *Node) namedWorkers(work history.Work) []string {
	names := n.directory.Wanting(work)
	return names[:min(len(names), maxNamedWorkers)]
}
