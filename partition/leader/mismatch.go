package leader

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
)

// mismatchLogPause is the least time between two log lines about starts that met another orchestrator's run.
const mismatchLogPause = time.Minute

// checkOrchestrator returns the refusal of a start whose ID belongs to a run of another orchestrator. If the start uses
// that run instead, the mismatch is noted.
func (q *request) checkOrchestrator(l *loop, in *loadedInstance) error {
	start, _ := q.command.(*startCommand)
	if q.orStart != nil {
		start = &q.orStart.start
	}
	switch r := in.record; {
	case start == nil || r == nil || r.IsRunOf(start.Name):
	case start.SameOrchestrator:
		return fmt.Errorf("%w: %q, not %q; choose another ID", api.ErrOtherOrchestrator, r.Name, start.Name)
	case q.orStart != nil && !r.Status.Ended(), q.orStart == nil && start.Reuse[r.ShownStatus()] == api.ReuseKeep:
		l.delivery.noteMismatch(in, start.Name)
	}
	return nil
}

// noteMismatch is called if a start leaves the existing instance in place, and its sender gets no error. It counts and
// logs the start if that was for another orchestrator.
func (dl *delivery) noteMismatch(in *loadedInstance, name string) {
	if in.record.IsRunOf(name) {
		return
	}
	dl.stats.MismatchedStarts++
	if dl.uptime >= dl.nextMismatchLog {
		dl.nextMismatchLog = dl.uptime + mismatchLogPause
		dl.logger.Warn("started nothing, because the ID belongs to a run of another orchestrator",
			"taskhub", string(in.ref.Hub), "instance", string(in.ref.ID), "name", name, "existing", in.record.Name)
	}
}
