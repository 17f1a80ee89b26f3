package workers

import (
	"slices"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// namesOf returns the names in the filters of a worker as it spells them; nil if there are none.
func namesOf(m *durabletask.WorkItemFilters) *[history.WorkKinds][]string {
	names := [history.WorkKinds][]string{
		history.OrchestratorWork: sortedNames(m.GetOrchestrations()),
		history.ActivityWork:     sortedNames(m.GetActivities()),
		history.EntityWork:       sortedNames(m.GetEntities()),
	}
	if !slices.ContainsFunc(names[:], func(of []string) bool { return len(of) > 0 }) {
		return nil
	}
	return &names
}

func sortedNames[F interface{ GetName() string }](filters []F) (names []string) {
	for _, f := range filters {
		if name := f.GetName(); name != "" && history.ValidateName(name) == nil { // no work has another one
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Names returns the names of one kind that the workers of all task hubs list, as they spell them. With here set,
// only the workers of this node count.
func (d *Directory) Names(kind history.WorkKind, here bool) (names []string) {
	for _, ofHub := range d.NamesByHub(kind, here) {
		names = append(names, ofHub...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// NamesByHub is [Directory.Names] for each task hub. A name comes once for each worker that lists it.
func (d *Directory) NamesByHub(kind history.WorkKind, here bool) map[history.TaskHub][]string {
	names := make(map[history.TaskHub][]string)
	d.mu.Lock()
	defer d.mu.Unlock()
	for hub, candidates := range d.byHub {
		for _, c := range candidates {
			if c.Names != nil && (!here || c.Node == string(d.cfg.Self)) {
				names[hub] = append(names[hub], c.Names[kind]...)
			}
		}
	}
	return names
}
