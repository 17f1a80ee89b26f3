package partition

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
)

// refusedCall returns the failure of a call that a worker has made with an invalid value; nil for all other
// decisions. The failure goes straight into the inbox. So no row and no message ever has the invalid value.
func refusedCall(r *Record, e history.Event) *InboxMessage {
	if r.Worker == nil {
		return nil
	}
	outcome := decision.RefusedCall(e)
	if outcome == nil {
		return nil
	}
	return &InboxMessage{Event: arrivedEvent(r.Updated, outcome)}
}
