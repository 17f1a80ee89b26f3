package workers

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// WantsInGo reports whether a Go worker binds the name of some work.
func (d *Directory) WantsInGo(work history.Work) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.byHub[work.Hub], func(c *candidate) bool { return c.BindsInGo(work.Kind, work.Name) })
}
