package calls

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// Equal types do not show that an input means the same to two releases. So work has a home: the release
// that has made its input. While that is a canary or withdrawn, no other release gets the work. A run that began under
// old rules has no home.

// IsKept reports whether only its home may get an activity or a run. That is not so for the work of other services. A
// release that this node has never seen may bind anything. options may be nil.
func (r *Router) IsKept(work history.Work, options *history.TaskOptions, home string) bool {
	if home == "" || !r.cfg.KeepsRuns(work.Hub, home) {
		return false
	}
	known, name := false, r.cfg.BoundAs(work).Name
	for _, c := range r.index.Load().codes {
		if c.Release != home || c.Hub != work.Hub {
			continue
		}
		binds := c.binds(name)
		if work.Kind == history.ActivityWork {
			_, binds = slices.BinarySearch(c.Activities, name)
		}
		if binds && (options == nil || c.hasLabels(options)) {
			return true
		}
		known = true
	}
	return !known
}

// WithdrawnAs returns the name of a release if it is withdrawn.
func (r *Router) WithdrawnAs(hub history.TaskHub, release uint64) string {
	for _, c := range r.index.Load().codes {
		if c.id == release && c.Hub == hub && c.withdrawn {
			return c.Release
		}
	}
	return ""
}

// admits reports whether a binder may get the call at all.
func (c *call) admits(b binder) bool {
	return b.hasLabels(c.options) && (c.home == "" || b.Release == c.home)
}

func homeIn(options *history.TaskOptions) string {
	if options == nil {
		return ""
	}
	return options.Home
}
