//go:build long

package nodetest

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/schedule"
)

func TestPreflightOfHostsSeesSchedules(t *testing.T) {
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
			spec := &schedule.Spec{Name: name, Cron: "@yearly", Target: schedule.Target{Orchestration: "on-time", Version: version}}
			if _, err := w.schedule(n, schedule.Command{Action: schedule.Replace, Spec: spec}, name); err != nil {
				t.Fatal(err)
			}
		}
		trigger := func(name string) {
			t.Helper()
			if _, err := w.schedule(n, schedule.Command{Action: schedule.Trigger}, name); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute) // simulated: its run ends or parks, and hosts check again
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

		// Only a stored run shows that the node had version 1.
		trigger("yearly")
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

func TestKeepLastResultNeedsTheFormatLevel(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.FormatLevel = history.EditionLevel - 1 }
		n := w.start("a", 1)
		w.ready()
		spec := &schedule.Spec{Name: "n", Cron: "@yearly", KeepLastResult: true, Target: schedule.Target{Orchestration: "on-time"}}
		if _, err := w.schedule(n, schedule.Command{Action: schedule.Create, Spec: spec}, "n"); !errors.Is(err, cluster.ErrNeedsUpgrade) {
			t.Error(err)
		}
	})
}
