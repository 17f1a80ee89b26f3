//go:build long

package nodetest

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// Entities that are older than the setting expire, also if their leader crashes.
func TestIdleEntitiesExpire(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		const entities = 12
		for i := range entities {
			w.signal(w.nodes["a"], accountOf(i).ID(), "change", 1, requestNow(i))
		}
		written := time.Now()
		settings := &history.HubSettings{Retain: history.Retention{Entities: 3 * time.Minute}}
		a := w.nodes["a"]
		if err := a.SetTaskHub(t.Context(), "default", settings); err != nil {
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
