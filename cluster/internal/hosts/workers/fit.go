package workers

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// The new events of a step are in one message, also for a worker that fetches the past ones. If no worker can receive
// that message, the leader asks again with fewer events. Only a step with a single event fails its instance.

// tooManyEventsError is the number of messages with which the leader should ask for an episode again.
type tooManyEventsError int

func (e tooManyEventsError) Error() string {
	return fmt.Sprintf("the turn is too large for its workers; it runs again with %d events", int(e))
}

// MaxMessages is for the leader.
func (e tooManyEventsError) MaxMessages() int { return int(e) }

// fewerEvents returns how many of the new events the next try takes, besides OrchestratorStarted; 0 if it needs all.
func fewerEvents(arrived []history.Event) int {
	events := arrived[1:]
	n := len(events) / 2
	if n > 0 && events[n].Body.Kind() == history.KindExecutionRewound { // the code needs the IDs of the kept children at its start
		n++
	}
	if n == len(events) {
		return 0
	}
	return n
}

// historyTooLarge is the failure for an item with one new event that no worker can receive.
func historyTooLarge(it *item, event history.Event, limit int) *history.Failure {
	const advice = "use continue-as-new or sub-orchestrations to keep histories short, and pass references to large data"
	if bytes := len(it.Request) + envelopeBytes; bytes > limit {
		return tooLarge(fmt.Sprintf("an event of type %v", event.Body.Kind()), bytes, limit, advice)
	}
	return tooLarge("the history", it.bytes(), limit, advice)
}
