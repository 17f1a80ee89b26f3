package wire

import (
	"maps"
	"slices"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// FromWorkers writes a list of workers.
func FromWorkers(all []history.Worker) *reprisev1.ListWorkersResponse {
	m := &reprisev1.ListWorkersResponse{}
	for _, w := range all {
		m.Workers = append(m.Workers, &reprisev1.Worker{
			Id: w.ID, Name: text(w.Name), Agent: text(w.Agent), Node: w.Node, TaskHub: string(w.Hub),
			Connected: FromTime(w.Connected), Answered: FromTime(w.Answered), Disconnected: FromTime(w.Disconnected), Filtered: w.Filter != nil || w.Go != nil,
			Go:            fromGoWorker(w.Go),
			Orchestrators: fromWork(w, history.OrchestratorWork), Activities: fromWork(w, history.ActivityWork), Entities: fromWork(w, history.EntityWork),
		})
	}
	return m
}

func fromWork(w history.Worker, kind history.WorkKind) *reprisev1.Worker_Work {
	m := &reprisev1.Worker_Work{Limit: int32(w.Limits[kind]), Running: int32(w.Running[kind]), Names: map[string]*reprisev1.Worker_Versions{}}
	if w.Filter != nil {
		for name, versions := range w.Filter[kind] {
			m.Names[name] = &reprisev1.Worker_Versions{Versions: versions}
		}
	}
	if w.Go != nil && w.Names != nil {
		for _, name := range w.Names[kind] {
			m.Names[text(name)] = &reprisev1.Worker_Versions{}
		}
	}
	return m
}

func fromGoWorker(g *history.GoWorker) *reprisev1.GoWorker {
	if g == nil {
		return nil
	}
	m := &reprisev1.GoWorker{
		Process: text(g.Process), Program: text(g.Program), Code: text(g.Code), Release: text(g.Release),
		Labels: map[string]string{}, Withheld: map[string]string{}, Stopping: g.Stopping, Withdrawn: g.Withdrawn,
	}
	for key, value := range g.Labels {
		m.Labels[text(key)] = text(value)
	}
	for name, reason := range g.Withheld {
		m.Withheld[text(name)] = text(reason)
	}
	for _, version := range g.Versions {
		m.Versions = append(m.Versions, text(version))
	}
	return m
}

// Workers is the inverse of [FromWorkers].
func Workers(list *reprisev1.ListWorkersResponse) (all []history.Worker) {
	for _, m := range list.GetWorkers() {
		w := history.Worker{
			ID: m.GetId(), Name: m.GetName(), Agent: m.GetAgent(), Node: m.GetNode(), Hub: history.TaskHub(m.GetTaskHub()),
			Connected: Time(m.GetConnected()), Answered: Time(m.GetAnswered()), Disconnected: Time(m.GetDisconnected()),
		}
		var filter history.WorkFilter
		for kind, work := range []*reprisev1.Worker_Work{m.GetOrchestrators(), m.GetActivities(), m.GetEntities()} {
			w.Limits[kind], w.Running[kind], filter[kind] = int(work.GetLimit()), int(work.GetRunning()), map[string][]string{}
			for name, versions := range work.GetNames() {
				filter[kind][name] = versions.GetVersions()
			}
		}
		if g := m.GetGo(); g != nil {
			w.Go = &history.GoWorker{
				Process: g.GetProcess(), Program: g.GetProgram(), Code: g.GetCode(), Release: g.GetRelease(),
				Labels: g.GetLabels(), Versions: g.GetVersions(), Withheld: g.GetWithheld(), Stopping: g.GetStopping(), Withdrawn: g.GetWithdrawn(),
			}
			w.Names = new([history.WorkKinds][]string)
			for kind, names := range filter {
				w.Names[kind] = slices.Sorted(maps.Keys(names))
			}
		} else if m.GetFiltered() {
			w.Filter = &filter
		}
		all = append(all, w)
	}
	return all
}
