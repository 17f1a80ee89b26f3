package dispatch

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// The reason of a parked instance is stored, while workers come and go. So the node that answers a client says how
// the Go workers are now.

// onlyOnGoWorkers reports whether Go workers have the name of some work, connected or not, and no node has.
func (ex *Explainer) onlyOnGoWorkers(work history.Work) bool {
	return ex.goIndex.Has(work) && !ex.hosts.NodesBind(work)
}

// withGoWorkers returns a copy of the causes of an instance that says what Go workers have to do with them.
func (ex *Explainer) withGoWorkers(instance history.Work, causes []history.Cause, onSDK bool) []history.Cause {
	causes = slices.Clone(causes)
	for i := range causes {
		c := &causes[i]
		switch {
		case c.More > 0:
		case c.Code == string(reason.KeptForRelease): // other workers would not help
			c.OnGoWorker = true
		case c.Kind == history.WaitsForActivity:
			activity := ex.hosts.BoundAs(history.Work{Hub: instance.Hub, Kind: history.ActivityWork, Name: c.Target})
			c.OnGoWorker = ex.onlyOnGoWorkers(activity)
			if c.OnGoWorker && c.State == history.ActivityUnbound && len(ex.hosts.GoWorkersOf(activity)) == 0 {
				setNoGoWorker(c)
			}
			if c.OnGoWorker && (c.State == history.ActivityUnbound || c.State == history.ActivityQueued) {
				if all := ex.hosts.GoWorkersOf(activity); allWithdrawn(all) {
					c.State, c.NeedsPerson = history.ActivityUnbound, true
					setReason(c, "", reason.Withdrawn, all[0].Go.ShortProgram())
				}
			}
		case !onSDK && (c.Kind == history.WaitsForCode || c.Kind == history.WaitsForTurn):
			c.OnGoWorker = ex.onlyOnGoWorkers(instance)
			if c.OnGoWorker && c.Kind == history.WaitsForCode && c.State == history.CodeUnbound {
				ex.whyNoGoWorker(instance, c)
			}
		}
	}
	return causes
}

// WithLostConnections returns a copy of the causes of an instance that says during which of them Go workers keep losing their connection.
func (ex *Explainer) WithLostConnections(hub history.TaskHub, id history.InstanceID, causes []history.Cause) []history.Cause {
	causes, all := slices.Clone(causes), ex.directory.Workers(hub)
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

func allWithdrawn(goWorkers []history.Worker) bool {
	return len(goWorkers) > 0 && !slices.ContainsFunc(goWorkers, func(w history.Worker) bool { return !w.Go.Withdrawn })
}

// whyNoGoWorker corrects the cause of an instance that was parked without code: why do the Go workers not run it now?
func (ex *Explainer) whyNoGoWorker(work history.Work, c *history.Cause) {
	all := ex.hosts.GoWorkersOf(work)
	taking := slices.DeleteFunc(slices.Clone(all), func(w history.Worker) bool { return w.Go.Stopping })
	versions := make(map[string]bool)
	for _, w := range taking {
		for _, version := range w.Go.VersionsOf(work.Name) {
			versions[version] = true
		}
	}
	was := reasonOf(*c)
	switch refused := was.Code == reason.UnknownVersion || was.Code == reason.UnknownName && was.Subject != ""; {
	case len(taking) == 0 && ex.goIndex.Withheld(work):
		setReason(c, "no worker binds the name ", reason.Withheld)
	case len(all) == 0:
		setReason(c, "", reason.NoGoWorker)
	case allWithdrawn(all):
		setReason(c, "", reason.Withdrawn, all[0].Go.ShortProgram())
	case len(taking) == 0 && slices.ContainsFunc(all, func(w history.Worker) bool { return w.Go.Blocked }):
		setReason(c, "", reason.WorkersBlocked)
	case len(taking) == 0:
		setReason(c, "", reason.WorkersStopping)
	case refused && len(versions) > 0 && !versions[work.Version]:
		listed := strings.Join(slices.Sorted(maps.Keys(versions)), ", ")
		setReason(c, "", reason.OtherVersions, history.Shorten(listed, 200))
	case refused, was.Code == reason.UnknownName: // a function without a version runs all versions
		setReason(c, "", reason.WorkerCame)
	}
}

// troubleWithGoWorkers corrects the title and the cause of a group, and reports whether its code is that of Go workers.
func (ex *Explainer) troubleWithGoWorkers(hub history.TaskHub, t *history.Trouble, c *history.Cause) bool {
	work := history.WorkOf(hub, t.Name, t.Version)
	if t.Kind == history.TroubleActivity {
		work = history.Work{Hub: hub, Kind: history.ActivityWork, Name: t.Name}
	}
	switch {
	case !ex.onlyOnGoWorkers(work):
		return false
	case c.Code == string(reason.KeptForRelease):
		t.Title = reason.KeptForRelease.Title(work.String())
	case reason.Code(c.Code).Is(reason.Unbound):
		t.Title = fmt.Sprintf("%v waits for a worker", work)
		ex.whyNoGoWorker(work, c)
		setCutOff(c, ex.hosts.GoWorkersOf(work), t.Example, history.NoID)
	case reason.Code(c.Code).Is(reason.ActivityUnbound):
		if t.Title = fmt.Sprintf("no worker runs %v", work); len(ex.hosts.GoWorkersOf(work)) == 0 {
			setNoGoWorker(c)
		}
	}
	return true
}

// WithheldByGoWorkers is manage.preflightTroubles for the Go workers of a task hub.
func (ex *Explainer) WithheldByGoWorkers(hub history.TaskHub) []history.Trouble {
	byName := make(map[string]history.Trouble)
	for _, w := range ex.directory.Workers(hub) {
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

// CountWorkers counts the workers that run some orchestrations. If all of these are parked, a Go worker that binds
// only the name cannot.
func (ex *Explainer) CountWorkers(hub history.TaskHub, u history.CodeUse) int {
	work := history.WorkOf(hub, u.Name, u.Version)
	count := len(ex.directory.Wanting(work))
	for _, w := range ex.hosts.GoWorkersOf(work) {
		if u.Version != "" && u.Open == u.Parked && !slices.Contains(w.Go.VersionsOf(u.Name), u.Version) {
			count--
		}
	}
	return max(count, 0) // workers may have come meanwhile
}
