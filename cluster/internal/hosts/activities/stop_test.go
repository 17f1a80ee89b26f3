package activities

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/contract"
)

func TestStopMayCutOffAnAttemptWhoseTimeoutBeginsLate(t *testing.T) {
	w := &Runner{attempts: map[contract.AttemptID]*attempt{}}
	left := map[contract.AttemptID]time.Duration{{Instance: "runs"}: time.Second, {Instance: "waits"}: time.Hour}
	w.cfg.WorkerStopGrace, w.cfg.TimeLeftOnWorkers = time.Minute, func() map[contract.AttemptID]time.Duration { return left }
	for id := range left {
		w.attempts[id] = &attempt{began: time.Now(), task: contract.ActivityTask{Attempt: id, Name: string(id.Instance), ForWorker: true, Timeout: time.Second}}
	}
	if got := w.atRisk(); len(got) != 1 || got[0].Activity != "waits" {
		t.Errorf("at risk are %+v, want only the one that waits", got)
	}
}
