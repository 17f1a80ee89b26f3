package workers

import "github.com/reprise-run/reprise/history"

// WithGoActivities returns the Go workers of all nodes and task hubs that bind activities.
func (d *Directory) WithGoActivities() (all []history.Worker) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, candidates := range d.byHub {
		for _, c := range candidates {
			if c.Go != nil && len(c.Names[history.ActivityWork]) > 0 {
				all = append(all, c.Worker)
			}
		}
	}
	return all
}
