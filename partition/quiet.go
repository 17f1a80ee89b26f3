package partition

import "github.com/reprise-run/reprise/history"

// Code that lacks the last steps of a history can answer with no action and no error, as Python's SDK does. That looks
// like a wait for an event. So such a run is only noted as quiet, and a leader offers it to later workers.

// quietWait lists the quiet runs that stand still. No filter of a user can name it.
var quietWait = history.Wait{Kind: history.WaitsForTurn}

// noteQuiet notes whether a worker has answered a turn without acting. A run without a step has none that code could lack.
func (r *Record) noteQuiet(t *Turn) {
	if acted := len(t.Episode.Decided) > 0; acted || !t.ByServer {
		r.Quiet = t.NotesQuiet && !acted && r.LastID != history.NoID
	}
}

// QuietRange returns the bounds of the quiet runs that stand still, newest first. [ParseWaitKey] reads their keys.
func QuietRange(partition uint32, hub history.TaskHub) (from, to []byte) {
	return WaitRange(partition, hub, quietWait, Position{})
}
