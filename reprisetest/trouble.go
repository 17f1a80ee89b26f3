package reprisetest

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/patches"
)

// realAttempts is how often a step may fail in real time. Its waits have then taken seven seconds.
const realAttempts = 4

// watchTrouble fails the test if a call waits for a step that keeps failing under the default retries. In simulated
// time, that is when the step waits for a repair, so an outage may last for most of a day. It returns when ctx is done.
func (w *watchdog) watchTrouble(ctx context.Context, id history.InstanceID) {
	pause, growth := firstLook, time.Duration(2)
	if !simulated() {
		pause, growth = 2*time.Second, 1
	}
	for ; chans.Sleep(ctx, pause); pause *= growth {
		if err := w.trouble(ctx, id, 0); err != nil {
			w.fail(err)
			return
		}
	}
}

// trouble returns an error if such a step blocks an instance, or one of its children.
func (w *watchdog) trouble(ctx context.Context, id history.InstanceID, depth int) error {
	in, err := w.n.client.Status(ctx, id)
	if err != nil || depth > history.MaxDepth {
		return nil // the next look asks again
	}
	for _, c := range in.Causes {
		keepsFailing := c.AwaitsRepair() || !simulated() && c.Kind == history.WaitsForActivity && c.Attempt > realAttempts
		switch {
		case c.Kind == history.WaitsForChild && c.Target != "":
			if err := w.trouble(ctx, history.InstanceID(c.Target), depth+1); err != nil {
				return err
			}
		case c.AwaitsResult() && w.n.panics.blocksCall(ctx, id):
			return fmt.Errorf("activity %q of %q has got a result that does not fit, and waits for client.Resolve: %s", c.Target, id, c.LastFailure)
		case keepsFailing && w.n.panics.blocksCall(ctx, id) && w.hasNoEnd(ctx, in, *c.Task):
			return fmt.Errorf("activity %q of %q keeps failing; attempt %d: %s\n%s%s", c.Target, id, c.Attempt-1, c.LastFailure, codeHint, w.n.panics.hint())
		}
	}
	return nil
}

const codeHint = "An error without a code is tried again, as are a panic and a timeout. If it is the answer of a service, give it a code:\n" +
	"\tvar ErrDeclined = reprise.NewError(\"declined\", \"the card was declined\")\n" +
	"Or return it with reprise.NonRetryable. To give up after other errors, call the activity with reprise.Retry."

// hasNoEnd reports whether a step has the default retries, and no limit on its total time.
func (w *watchdog) hasNoEnd(ctx context.Context, in client.Instance, task int32) (local bool) {
	for e, err := range w.n.client.History(ctx, in.ID, in.Execution) {
		if err != nil {
			return false // the next look asks again
		}
		switch b := e.Body.(type) {
		case *history.TaskScheduled:
			if e.ID == task {
				return b.Retry.AwaitsRepair() || b.Retry.IsDefault() && (b.Options == nil || b.Options.ScheduleToClose == 0)
			}
		case *history.PatchApplied: // a local activity records no policy, and its task is a timer
			local = local || b.Patch == patches.RetriesLocalTrouble
		}
	}
	return local
}
