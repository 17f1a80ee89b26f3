//go:build long

package nodetest

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
)

// Entities of the previous release expire after the upgrade, also if their leader crashes.
func TestIdleEntitiesExpire(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		names := []string{"a", "b", "c"}
		w.release(layout.EffectsLevel - 1)
		for _, name := range names {
			w.start(name, 3)
		}
		w.ready()
		const entities = 12
		for i := range entities {
			w.signal(w.nodes["a"], accountOf(i).ID(), "change", 1, requestNow(i))
		}
		written := time.Now()
		settings := &history.HubSettings{Retain: history.Retention{Entities: 3 * time.Minute}}
		if err := w.nodes["a"].SetTaskHub(t.Context(), "default", settings); !errors.Is(err, cluster.ErrNeedsUpgrade) {
			t.Errorf("before the upgrade: %v", err)
		}
		for _, name := range names {
			w.upgrade(name, layout.EffectsLevel)
		}
		a := w.nodes["a"]
		_, err := a.UpgradeCluster(t.Context())
		if err := errors.Join(err, a.SetTaskHub(t.Context(), "default", settings)); err != nil {
			t.Fatal(err)
		}
		w.crash("b")
		for i, want := range []int{entities, 0} {
			time.Sleep(time.Until(written.Add(170*time.Second + time.Duration(i)*time.Minute))) // before and after the expiry
			if list, err := a.Entities(w.within(time.Minute), cluster.EntitiesQuery{Hub: "default"}); err != nil || len(list.Entities) != want {
				t.Errorf("%d entities, want %d: %v", len(list.Entities), want, err)
			}
		}
	})
}
