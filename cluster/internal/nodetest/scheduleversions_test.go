//go:build long

package nodetest

import (
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/schedule"
)

func TestPreflightOfHostsSeesSchedules(t *testing.T) {
	t.Run("stored run", func(t *testing.T) { preflightSeesSchedules(t, false) })
	t.Run("purged run", func(t *testing.T) { preflightSeesSchedules(t, true) })
}

func preflightSeesSchedules(t *testing.T, purge bool) {
	bubble(t, func(t *testing.T, w *testCluster) {
		binds := func(version string) {
			w.bind = func(r *reprise.Registry, _ string) {
				reprise.Bind(r, onTime.Version(version), func(*reprise.Orchestration, scheduled) (reprise.None, error) { return reprise.None{}, nil })
			}
		}
		binds("1")
		n := w.start("a", 1)
		w.ready()
		startsVersion := func(name, version string) {
			t.Helper()
			spec := &schedule.Spec{Name: name, Cron: "@yearly", Target: schedule.Target{Orchestration: "on-time", Version: version, Input: []byte("{}")}}
			if _, err := w.schedule(n, schedule.Command{Action: schedule.Replace, Spec: spec}, name); err != nil {
				t.Fatal(err)
			}
		}
		trigger := func(name string) api.InstanceRef {
			t.Helper()
			a, err := w.schedule(n, schedule.Command{Action: schedule.Trigger}, name)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute) // simulated: its run ends or parks, and hosts check again
			return refOf(string(a.Instance))
		}
		startsVersion("yearly", "1")
		startsVersion("ahead", "3") // nobody has that version yet, so it stops no release
		binds("2")
		r := reprise.NewRegistry()
		w.bind(r, "")
		early := w.goWorker("w", "a", r, func(c *goworker.Config) { c.Preflight = true })
		time.Sleep(5 * time.Second) // simulated: it checks
		if log := w.logged(); !strings.Contains(log, "preflight failed, so this worker") {
			t.Errorf("the worker has passed:\n%s", log)
		}
		early.stop()

		// Either the stored run or the schedule shows that the node had version 1.
		if run := trigger("yearly"); !purge {
			startsVersion("yearly", "3")
			startsVersion("yearly", "1")
		} else if _, err := n.Purge(t.Context(), api.PurgeRequest{Instance: run}, false); err != nil {
			t.Fatal(err)
		}
		w.configure = func(c *cluster.Config) { c.Program, c.Preflight = "second", true }
		w.crash("a")
		n = w.start("a", 1)
		w.ready()
		time.Sleep(5 * time.Second) // simulated: it checks
		if err := n.Serving(t.Context()); err == nil || !strings.Contains(err.Error(), "a version that a schedule starts") {
			t.Errorf("the node: %v", err)
		}
		trigger("yearly") // its run parks, so withholding the name saves nothing any more
		w.serving("a")

		// A schedule that is parked already stops no release.
		startsVersion("broken", "0")
		trigger("broken")
		w.logged()
		w.goWorker("x", "a", r, func(c *goworker.Config) { c.Program, c.Preflight = "third", true })
		time.Sleep(5 * time.Second) // simulated: it checks
		if log := w.logged(); !strings.Contains(log, `"preflight passed" worker=x`) {
			t.Errorf("the next release has not passed:\n%s", log)
		}
	})
}
