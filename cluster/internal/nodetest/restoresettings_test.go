//go:build long

package nodetest

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// TestRestoreSettings: a new cluster has the settings of the task hubs as they were acknowledged before the
// backup. It purges nothing before the retention has passed once more.
func TestRestoreSettings(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		a := w.nodes["a"]
		w.run(a, a, startOf("chain", "old", 1))
		orders := history.HubSettings{
			Retain: history.Retention{Completed: 30 * 24 * time.Hour, Failed: 90 * 24 * time.Hour}, Archive: "/mnt/archive", Limits: history.HubLimits{OpenInstances: 7},
			PlainArchive: true,
		}
		if err := a.SetTaskHub(t.Context(), "orders", &orders); err != nil {
			t.Fatal(err)
		}
		orders.PlainArchive = false // it is not stored
		others := history.HubSettings{Retain: history.Retention{Completed: 24 * time.Hour}}
		if err := w.nodes["b"].SetTaskHub(t.Context(), "", &others); err != nil {
			t.Fatal(err)
		}
		stolen := certs.Target{Key: certs.KeyPrefix + strings.Repeat("0", 64), Subject: "alice"}
		if untold, err := a.RevokeCertificate(t.Context(), stolen, false); err != nil || len(untold) > 0 {
			t.Fatal(untold, err)
		}
		backup, _, _ := w.backUp(w.nodes["c"]) // which perhaps has not heard of it yet
		for _, name := range []string{"a", "b", "c"} {
			w.crash(name)
		}
		time.Sleep(7 * 24 * time.Hour)

		x := w.restore("x", backup)
		if got := x.Layouts.Current().Revoked; got.Keys[stolen.Key].Subject != "alice" {
			t.Errorf("revoked are %+v", got)
		}
		if got := x.Layouts.Hub("orders"); got != orders {
			t.Errorf("orders has the settings %+v", got)
		}
		if got := x.Layouts.Hub("default"); got != others {
			t.Errorf("all others have the settings %+v", got)
		}
		time.Sleep(time.Hour) // a task hub that is deleted would be gone by then
		if _, err := x.Status(w.within(time.Minute), api.StatusRequest{Instance: entityRef("old")}); err != nil {
			t.Errorf("what ended before the backup is not there: %v", err)
		}
		w.crash("x")
		time.Sleep(2 * testDeathDelay) // until it counts as dead

		backup.Settings = nil // as in a backup of release 0.1
		if got := w.restore("y", backup).Layouts.Hub("orders"); got != (history.HubSettings{}) {
			t.Errorf("from an older backup, orders has the settings %+v", got)
		}
		w.crash("y")
		time.Sleep(2 * testDeathDelay) // until it counts as dead

		backup.Settings = route.MustJSON(layout.Settings{Revoked: certs.Revoked{Nodes: map[string]certs.RevokedNode{"z": {}}}})
		if _, err := cluster.Restore(t.Context(), cluster.RestoreConfig{Name: "z", DataDir: t.TempDir()}, backup); !errors.Is(err, cluster.ErrConfig) {
			t.Errorf("a restore with the name of a revoked node: %v", err)
		}

		backup.Settings = route.MustJSON(layout.Settings{Hubs: map[history.TaskHub]history.HubSettings{"default": {Deleted: true}}})
		z := w.restore("z", backup)
		time.Sleep(time.Hour) // a task hub that is deleted would be gone by then
		if _, err := z.Status(w.within(time.Minute), api.StatusRequest{Instance: entityRef("old")}); err != nil {
			t.Errorf("the restored cluster goes on to delete a task hub: %v", err)
		}
	})
}
