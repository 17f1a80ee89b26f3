package remotecode

import (
	"errors"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/patches"
	"github.com/reprise-run/reprise/internal/reason"
)

// joinWith adds a worker that was built with a release of Reprise. It keeps no executions.
func (w *world) joinWith(release string) {
	w.join("old", "1", bindJoins(), -1)
	w.list("default")[0].Go.Release = release
	w.HostsChanged()
}

func TestOldWorkerGetsNoHistoryWithAPatchOfLevel8(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.joinWith("0.6")
		in, other := w.start("i"), w.start("other")
		in.spells("a", "a")
		in.rows[0] = append(in.rows[0], history.Event{ID: 1, Body: &history.PatchApplied{Patch: patches.SelectReportsCancellation}})
		if _, _, err := in.run(letters("b")...); !errors.Is(err, contract.ErrNoLocal) || reason.Of(err).Code != reason.OldWorker {
			t.Errorf("got %v, want an error that parks the instance", err)
		}
		other.spells("a", "a")

		w.join("new", "2", bindJoins(), -1)
		if _, _, err := in.run(letters("b")...); !unfit(err) { // its code records no such patch
			t.Errorf("got %v, want the answer of the newer worker", err)
		}
	})
}

// During an upgrade, such a worker may be connected to a node of release 0.6.
func TestWorkerThatNoNewNodeTakesGetsNoStep(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.joinWith("0.5")
		in := &instance{world: w, key: contract.ExecutionKey{Epoch: 1, Hub: "default", Instance: "i", Execution: "e"}}
		if _, _, err := in.run(&history.ExecutionStarted{Name: "joins", ExecutionID: "e"}); !errors.Is(err, contract.ErrUnbound) || w.steps > 0 {
			t.Errorf("got %v after %d steps, want an instance that waits for code", err, w.steps)
		}
	})
}
