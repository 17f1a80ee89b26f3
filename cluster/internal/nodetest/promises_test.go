//go:build long

package nodetest

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// An older leader would take a call that is handed back for a lost one, and send it again for ever.
func TestPromisesWaitForTheFormatLevel(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var attempts atomic.Int32
		w.bind = func(r *reprise.Registry, _ string) {
			bound := reprise.NewActivity[reprise.None, reprise.None](once.Name(), reprise.AtMostOnce())
			reprise.Bind(r, bound, func(context.Context, reprise.None) (reprise.None, error) {
				return reprise.None{}, fmt.Errorf("connection %d was reset", attempts.Add(1))
			})
			reprise.Bind(r, daring, func(o *reprise.Orchestration, _ reprise.None) (string, error) {
				_, err := once.Call(o, reprise.None{}, reprise.Retry(2, time.Second))
				return fmt.Sprint(err != nil), nil
			})
		}
		wantAttempts := func(id string, want int32) {
			t.Helper()
			w.endsAs(w.submit(startOf("daring", id, nil)), history.Completed, `"true"`)
			if got := attempts.Swap(0); got != want {
				t.Errorf("%s the upgrade, there were %d attempts, not %d", id, got, want)
			}
		}
		w.release(history.PromisesLevel - 1)
		w.start("n1", 1)
		w.ready()
		wantAttempts("before", 2)
		w.upgrade("n1", newer)
		time.Sleep(15 * time.Minute)
		wantAttempts("after", 1)
	})
}
