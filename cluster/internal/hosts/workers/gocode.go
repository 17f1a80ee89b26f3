package workers

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// WantedBySDK reports whether a worker of the Durable Task protocol asks for some work.
func (d *Directory) WantedBySDK(work history.Work) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.byHub[work.Hub], func(c *candidate) bool { return c.Go == nil && d.cfg.wants(&c.Worker, work) })
}

// SDKActivities returns the activities that workers of the Durable Task protocol ask for, in lower case. The empty
// name stands for a worker without filters.
func (d *Directory) SDKActivities() map[history.Work]bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make(map[history.Work]bool)
	for hub, candidates := range d.byHub {
		for _, c := range candidates {
			switch {
			case c.Go != nil:
			case c.Filter == nil:
				all[history.Work{Hub: hub, Kind: history.ActivityWork}] = true
			default:
				for name := range c.Filter[history.ActivityWork] {
					if name != "" && history.ValidateName(name) == nil { // no call has another one
						all[history.Work{Hub: hub, Kind: history.ActivityWork, Name: name}] = true
					}
				}
			}
		}
	}
	return all
}

// GoWorkers returns the Go workers of all nodes and task hubs.
func (d *Directory) GoWorkers() (all []history.Worker) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, candidates := range d.byHub {
		for _, c := range candidates {
			if c.Go != nil {
				all = append(all, c.Worker)
			}
		}
	}
	return all
}

// HubsListing returns the task hubs in which a worker lists a name in its filter.
func (d *Directory) HubsListing(kind history.WorkKind, name string) (hubs []history.TaskHub) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for hub, candidates := range d.byHub {
		if slices.ContainsFunc(candidates, func(c *candidate) bool {
			return c.Filter != nil && c.Filter.Matches(history.Work{Kind: kind, Name: name})
		}) {
			hubs = append(hubs, hub)
		}
	}
	return hubs
}
