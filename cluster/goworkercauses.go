package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/internal/workerwire"
	"github.com/reprise-run/reprise/partition/leader"
)

// The reason of a parked instance is stored, while workers come and go. So the node that answers a client says how
// the Go workers are now.

// onlyOnGoWorkers reports whether Go workers have the name of some work, connected or not, and no node has.
func (n *Node) onlyOnGoWorkers(work history.Work) bool {
	return n.goIndex.Has(work) && !n.nodesBind(work)
}

// withGoWorkers returns a copy of the causes of an instance that says what Go workers have to do with them.
func (n *Node) withGoWorkers(instance history.Work, causes []history.Cause, onSDK bool) []history.Cause {
	causes = slices.Clone(causes)
	for i := range causes {
		c := &causes[i]
		switch {
		case c.More > 0:
		case c.Code == string(reason.KeptForRelease): // other workers would not help
			c.OnGoWorker = true
		case c.Kind == history.WaitsForActivity:
			activity := n.boundAs(history.Work{Hub: instance.Hub, Kind: history.ActivityWork, Name: c.Target})
			c.OnGoWorker = n.onlyOnGoWorkers(activity)
			if c.OnGoWorker && c.State == history.ActivityUnbound && len(n.goWorkersOf(activity)) == 0 {
				setNoGoWorker(c)
			}
			if c.OnGoWorker && (c.State == history.ActivityUnbound || c.State == history.ActivityQueued) {
				if all := n.goWorkersOf(activity); allWithdrawn(all) {
					c.State, c.NeedsPerson = history.ActivityUnbound, true
					setReason(c, "", reason.Withdrawn, all[0].Go.ShortProgram())
				}
			}
		case !onSDK && (c.Kind == history.WaitsForCode || c.Kind == history.WaitsForTurn):
			c.OnGoWorker = n.onlyOnGoWorkers(instance)
			if c.OnGoWorker && c.Kind == history.WaitsForCode && c.State == history.CodeUnbound {
				n.whyNoGoWorker(instance, c)
			}
		}
	}
	return causes
}

// withCuts returns a copy of the causes of an instance that says during which of them Go workers keep losing their connection.
func (n *Node) withCuts(hub history.TaskHub, id history.InstanceID, causes []history.Cause) []history.Cause {
	causes, all := slices.Clone(causes), n.directory.Workers(hub)
	for i := range causes {
		c, task := &causes[i], int32(history.NoID)
		if c.State == history.ActivityRunning && c.Task != nil {
			task = *c.Task
		} else if c.Kind != history.WaitsForTurn && (c.Kind != history.WaitsForCode || c.State != history.CodeUnbound) {
			continue
		}
		setCutOff(c, all, id, task)
	}
	return causes
}

// setCutOff replaces the reason of a cause if one of the workers reports that its task is cut off.
func setCutOff(c *history.Cause, workers []history.Worker, id history.InstanceID, task int32) {
	key := workerwire.CutKey(id, task)
	for _, w := range workers {
		if w.Go != nil && w.Go.CutOff[key] != "" {
			c.Code, c.Subject, c.NeedsPerson = string(reason.WorkerCutOff), w.Name, true
			c.Reason = strings.ToValidUTF8(history.Shorten(w.Go.CutOff[key], 1<<10), "?")
		}
	}
}

// setNoGoWorker says that no Go worker of an activity is connected.
func setNoGoWorker(c *history.Cause) {
	c.Code, c.Subject, c.Reason = string(reason.ActivityUnbound), "", reason.NoGoWorker.Text()
}

// goWorkersOf returns the connected Go workers that bind the name of some work.
func (n *Node) goWorkersOf(work history.Work) []history.Worker {
	return slices.DeleteFunc(n.directory.Workers(work.Hub), func(w history.Worker) bool { return !w.BindsInGo(work.Kind, work.Name) })
}

func allWithdrawn(goWorkers []history.Worker) bool {
	return len(goWorkers) > 0 && !slices.ContainsFunc(goWorkers, func(w history.Worker) bool { return !w.Go.Withdrawn })
}

// whyNoGoWorker corrects the cause of an instance that was parked without code: why do the Go workers not run it now?
func (n *Node) whyNoGoWorker(work history.Work, c *history.Cause) {
	all := n.goWorkersOf(work)
	taking := slices.DeleteFunc(slices.Clone(all), func(w history.Worker) bool { return w.Go.Stopping })
	versions := make(map[string]bool)
	for _, w := range taking {
		for _, version := range w.Go.VersionsOf(work.Name) {
			versions[version] = true
		}
	}
	was := reasonOf(*c)
	switch refused := was.Code == reason.UnknownVersion || was.Code == reason.UnknownName && was.Subject != ""; {
	case len(taking) == 0 && n.goIndex.Withheld(work):
		setReason(c, "no worker binds the name ", reason.Withheld)
	case len(all) == 0:
		setReason(c, "", reason.NoGoWorker)
	case allWithdrawn(all):
		setReason(c, "", reason.Withdrawn, all[0].Go.ShortProgram())
	case len(taking) == 0:
		setReason(c, "", reason.WorkersStopping)
	case refused && len(versions) > 0 && !versions[work.Version]:
		listed := strings.Join(slices.Sorted(maps.Keys(versions)), ", ")
		setReason(c, "", reason.OtherVersions, history.Shorten(listed, 200))
	case refused, was.Code == reason.UnknownName: // a function without a version runs all versions
		setReason(c, "", reason.WorkerCame)
	}
}

// workerOf returns the worker that has a running attempt or step; see [why.Facts].
func (n *Node) workerOf(ctx context.Context, ref leader.InstanceRef, c history.Cause) *history.Worker {
	if !c.OnWorker && !c.OnGoWorker && !n.directory.AnyIn(ref.Hub) {
		return nil
	}
	w := n.pool.WorkerOf(ctx, ref.Hub, ref.ID, c)
	if w != nil || !c.OnGoWorker || c.Kind != history.WaitsForActivity {
		return w
	}
	// The attempt may just have ended, or its worker may just have claimed it.
	again, err := n.facts(ctx, ref)
	if err != nil || !slices.ContainsFunc(again.Causes, func(now history.Cause) bool {
		return now.State == history.ActivityRunning && *now.Task == *c.Task && now.Attempt == c.Attempt && now.Began.Equal(c.Began) && now.Node == c.Node
	}) {
		return nil
	}
	return &history.Worker{Go: &history.GoWorker{}}
}

// troubleWithGoWorkers corrects the title and the cause of a group, and reports whether its code is that of Go workers.
func (n *Node) troubleWithGoWorkers(hub history.TaskHub, t *history.Trouble, c *history.Cause) bool {
	work := history.WorkOf(hub, t.Name, t.Version)
	if t.Kind == history.TroubleActivity {
		work = history.Work{Hub: hub, Kind: history.ActivityWork, Name: t.Name}
	}
	switch {
	case !n.onlyOnGoWorkers(work):
		return false
	case c.Code == string(reason.KeptForRelease):
		t.Title = reason.KeptForRelease.Title(work.String())
	case reason.Code(c.Code).Is(reason.Unbound):
		t.Title = fmt.Sprintf("%v waits for a worker", work)
		n.whyNoGoWorker(work, c)
		setCutOff(c, n.goWorkersOf(work), t.Example, history.NoID)
	case reason.Code(c.Code).Is(reason.ActivityUnbound):
		if t.Title = fmt.Sprintf("no worker runs %v", work); len(n.goWorkersOf(work)) == 0 {
			setNoGoWorker(c)
		}
	}
	return true
}

// withheldByGoWorkers is [preflightTroubles] for the Go workers of a task hub.
func (n *Node) withheldByGoWorkers(hub history.TaskHub) []history.Trouble {
	byName := make(map[string]history.Trouble)
	for _, w := range n.directory.Workers(hub) {
		if w.Go == nil {
			continue
		}
		for name, why := range w.Go.Withheld {
			if why == reason.BeingChecked {
				continue
			}
			t := history.Trouble{
				Kind: history.TroublePreflight, Title: fmt.Sprintf("new workers for %q have not passed preflight", name),
				Name: name, Count: byName[name].Count + 1, Entities: strings.HasPrefix(name, "@"),
				Detail: fmt.Sprintf("Worker %q of release %s does not run it: %s.", w.Name, w.Go.ShortProgram(), why),
			}
			if !t.Entities {
				t.Filter = history.Filter{Name: name, Status: []history.Status{history.Pending, history.Running, history.Suspended}}
			}
			byName[name] = t
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b history.Trouble) int { return cmp.Compare(a.Name, b.Name) })
}

// workersFor counts the workers that run some orchestrations. If all of these are parked, a Go worker that binds
// only the name cannot.
func (n *Node) workersFor(hub history.TaskHub, u history.CodeUse) int {
	work := history.WorkOf(hub, u.Name, u.Version)
	count := len(n.directory.Wanting(work))
	for _, w := range n.goWorkersOf(work) {
		if u.Version != "" && u.Open == u.Parked && !slices.Contains(w.Go.VersionsOf(u.Name), u.Version) {
			count--
		}
	}
	return max(count, 0) // workers may have come meanwhile
}
