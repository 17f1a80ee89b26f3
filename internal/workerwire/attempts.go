package workerwire

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// The notes of a node about attempts of activities.
const (
	// NoteRun has a [contract.ActivityTask]. The worker has room for it: the node does the counting.
	NoteRun = workerconn.Method("attempt/run")
	// NoteCancel has a [Cancel]. The worker still sends the result.
	NoteCancel = workerconn.Method("attempt/cancel")
	// NoteForget has a list of [contract.AttemptID], whose results are recorded or not wanted.
	NoteForget = workerconn.Method("attempt/forget")
)

// The notes of a worker about attempts of activities.
const (
	// NoteBeat has a [contract.Heartbeat].
	NoteBeat = workerconn.Method("attempt/beat")
	// NoteEnded has an [Ended]. The worker repeats it on each connection, until it gets a [NoteForget].
	NoteEnded = workerconn.Method("attempt/ended")
	// NoteReturned has the [contract.AttemptID] of a function that ran on, and has returned now.
	NoteReturned = workerconn.Method("attempt/returned")
	// NoteInput has an [Input]. It answers a [NoteRun] that names its input.
	NoteInput = workerconn.Method("attempt/input")
)

// Input says whether the worker has the input of an attempt. If not, it has not taken the attempt, and gets it again.
type Input struct {
	Attempt contract.AttemptID
	Kept    bool
}

// Cancel says that an attempt should end, and why.
type Cancel struct {
	Attempt contract.AttemptID
	Reason  string
	// Awaited is set if the result of its function is still wanted.
	Awaited bool `msgpack:",omitempty"`
}

// Ended says how an attempt has ended.
type Ended struct {
	Result contract.ActivityResult
	// RunsOn is set if the function has not returned. A [NoteReturned] follows.
	RunsOn bool `msgpack:",omitempty"`
}

// BoundResult cuts a result to what a leader records, so that it fits into any message.
func BoundResult(r *contract.ActivityResult) {
	if len(r.Result) > history.MaxPayloadBytes {
		r.Failure = &history.Failure{Type: history.FailureTooLarge, NonRetriable: true,
			Message: fmt.Sprintf("the activity returned %d bytes; at most %d are allowed", len(r.Result), history.MaxPayloadBytes)}
	}
	if r.Failure != nil {
		r.Result, r.Failure = nil, r.Failure.Bounded()
	}
	if r.Early.Bytes() > contract.MaxEarlyBytes {
		r.Early = contract.EarlyEpisode{From: r.Early.From}
	}
	if len(r.Progress) > history.MaxProgressBytes {
		r.Progress = nil
	}
	if r.Spent != nil && (*r.Spent < 0 || *r.Spent > history.MaxQuotaAmount) {
		r.Spent = nil
	}
}
