package rollout

import (
	"context"
	"iter"
	"strings"
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
	"github.com/reprise-run/reprise/internal/replay"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// patchedSource has histories that consist of one patch.
type patchedSource struct {
	Source
	patch string
}

func (s patchedSource) History(context.Context, replay.Instance) iter.Seq2[history.Event, error] {
	return func(yield func(history.Event, error) bool) {
		yield(history.Event{Body: &history.PatchApplied{Patch: s.patch}}, nil)
	}
}

func TestPreflightFailsForAHistoryThatTheWorkerCannotRead(t *testing.T) {
	for _, c := range []struct {
		release, patch string
		passes         bool
	}{
		{"0.6", patches.UndoRefusesSteps, true},
		{"0.6", patches.SelectReportsCancellation, false},
		{"0.7", patches.SelectReportsCancellation, true},
	} {
		sent := false
		check := &nameCheck{
			worker: &history.Worker{Go: &history.GoWorker{Release: c.release}}, source: patchedSource{patch: c.patch},
			cfg: &PreflightConfig{Call: func(context.Context, *history.Worker, workerconn.Method, []byte) ([]byte, error) {
				sent = true
				return msgpack.Marshal(workerwire.Misfit{})
			}},
		}
		if err := check.checkInstance(t.Context(), 0, replay.Instance{}); err != nil {
			t.Fatal(err)
		}
		verdict := check.found.verdict("order")
		if sent != c.passes || (verdict.Reason == "") != c.passes || !c.passes && !strings.Contains(verdict.Differences[0].Error, "release 0.6") {
			t.Errorf("%+v: the history was sent: %t; the verdict is %+v", c, sent, verdict)
		}
	}
}
