package dispatch

import (
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
)

// YieldSamples gives up each of cluster.Config.Samples in the task hubs in which a worker binds it. A name does not come back
// when its worker leaves, or the sample would continue that worker's instances.
func (h *Hosts) YieldSamples() {
	for _, name := range h.cfg.Samples {
		work := history.Work{Kind: history.OrchestratorWork, Name: name}
		if h.code.Binds(name) {
			work.Kind = history.ActivityWork
		}
		listing := h.Directory.HubsListing(work.Kind, name)
		for _, work.Hub = range slices.AppendSeq(listing, maps.Keys(h.GoIndex.Hubs())) {
			if !h.code.HasYielded(work) && (h.GoIndex.Has(work) || slices.Contains(listing, work.Hub)) {
				h.code.yielded.Store(work, true)
				h.code.anyYielded.Store(true)
				h.log.Info("gave up a sample, because a worker binds its name", "name", name, "taskhub", string(work.Hub))
			}
		}
	}
}

// HasYielded reports whether this node has given up a sample in a task hub; see [Hosts.YieldSamples].
func (c *Code) HasYielded(work history.Work) (yes bool) {
	if c.anyYielded.Load() {
		if activity, isBuiltIn := builtin.Needs(work.Name); isBuiltIn && work.Kind == history.OrchestratorWork {
			work.Kind, work.Name = history.ActivityWork, activity
		}
		_, yes = c.yielded.Load(history.Work{Hub: work.Hub, Kind: work.Kind, Name: work.Name})
	}
	return yes
}
