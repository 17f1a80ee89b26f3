//go:build long

package nodetest

import (
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
)

// Below the format level of streams, Why names the upgrade for code that publishes and for an activity that waits in
// a write. Both go on when a person follows the advice.
func TestWhyStreamsWaitForTheUpgrade(t *testing.T) {
	speaker := reprise.NewOrchestrator[string, reprise.None]("speaker")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			bindCountsUp(r)
			reprise.Bind(r, speaker, reprise.NoOutput(func(o *reprise.Orchestration, how string) error {
				if how == "publishes" {
					return counted.Publish(o, 1)
				}
				_, err := countAloud.Call(o, false)
				return err
			}))
		}
		w.release(layout.RolloutLevel - 1)
		w.start("a", 1)
		w.ready()
		w.upgrade("a", layout.RolloutLevel)
		a, ids := w.nodes["a"], []string{"publishes", "writes"}
		for _, id := range ids {
			w.mustStart(startOf(speaker.Name(), id, id))
		}
		pass(5 * time.Second)
		for _, id := range ids {
			answer, err := a.Why(w.within(time.Minute), refOf(id))
			if err != nil || chainOf(answer) != id+":capacity/needs-upgrade" || strings.Join(answer.Advice[0].Command, " ") != "reprise cluster upgrade" {
				t.Errorf("%v: %v\n%v", err, answer, answer.Advice)
			}
			t.Log(answer)
		}
		if _, err := a.UpgradeCluster(w.within(time.Minute)); err != nil {
			t.Fatal(err)
		}
		for _, id := range ids {
			w.untilStatus(id, history.Completed)
		}
		if items, _, err := readCounted(w.within(time.Minute), a, refOf("writes")); err != nil || len(items) != countedItems-1 {
			t.Errorf("the stream has %d items: %v", len(items), err)
		}
	})
}
