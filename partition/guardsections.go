package partition

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// A critical section that has got an answer from before the rewind must send no call: it could overwrite what others
// have written since. A plan refuses that where the history shows it, but the code may also take a new path. Then the
// call fails, because a parked run would keep its locks.

// noteOldAnswer is called for a decision that gets a kept outcome. g may be nil.
func (g *guard) noteOldAnswer(e history.Event) {
	if call, ok := e.Body.(*history.EntityOperationCalled); ok && g != nil && call.Section != history.NoID {
		g.staleSection = max(g.staleSection, call.Section+1)
	}
}

// staleCall returns the failure of a decision that must not be sent, or nil.
func (g *guard) staleCall(e history.Event) *history.Failure {
	call, ok := e.Body.(*history.EntityOperationCalled)
	if !ok || call.Section == history.NoID || call.Section+1 != g.staleSection {
		return nil
	}
	f := &history.Failure{NonRetriable: true, Message: fmt.Sprintf("%q was not sent: its critical section has got an answer from before the rewind, "+
		"and others may have changed the entities since; do the remaining work by hand", call.Operation)}
	return f.AsNotBegun()
}
