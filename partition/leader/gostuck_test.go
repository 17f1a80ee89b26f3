package leader

import (
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// goWorkersIn has Go workers for all names of some task hubs.
type goWorkersIn struct {
	fakeWorkers
	hubs map[history.TaskHub]bool
}

func (g goWorkersIn) Wants(w history.Work) bool     { return g.hubs[w.Hub] }
func (g goWorkersIn) WantsInGo(w history.Work) bool { return g.hubs[w.Hub] }

func TestSlowCodeOnGoWorkersStopsOnlyItsTaskHub(t *testing.T) {
	ep := &episodes{base: &base{}, slowNames: make(map[string]*slowJobs)}
	ep.cfg.Workers, ep.cfg.Limits.Episodes = goWorkersIn{hubs: map[history.TaskHub]bool{"hangs": true, "other": true}}, 1
	in := func(hub history.TaskHub) *loadedInstance {
		return &loadedInstance{ref: api.InstanceRef{Hub: hub, ID: "i"}, addr: partition.Address{Hub: hub, ID: "i"}, record: &partition.Record{Name: "order"}}
	}
	ep.slowNames[ep.codeOf(in("hangs"), "order")] = &slowJobs{running: 1}
	for hub, want := range map[history.TaskHub]bool{"hangs": false, "other": true, "on nodes": true} {
		if got := ep.mayStart(in(hub)); got != want {
			t.Errorf("task hub %q may start a turn: %t", hub, got)
		}
	}
}
