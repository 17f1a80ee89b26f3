package partition

import "github.com/reprise-run/reprise/history"

// Code that lacks the last steps of a history can answer with no action and no error, as Python's SDK does. Unless its
// task hub parks it, such a run is noted as quiet, and a leader offers it to later workers.

// quietWait lists the quiet runs that stand still. No filter of a user can name it.
var quietWait = history.Wait{Kind: history.WaitsForTurn}

// noteQuiet notes whether such code has taken a turn.
func (r *Record) noteQuiet(t *Turn) {
	if acted := len(t.Episode.Decided) > 0; acted || !t.ByServer {
		r.Quiet = t.NotesQuiet && !acted
	}
}

// QuietRange returns the bounds of the quiet runs that stand still, newest first. [ParseWaitKey] reads their keys.
func QuietRange(partition uint32, hub history.TaskHub) (from, to []byte) {
	return WaitRange(partition, hub, quietWait, history.ListPosition{})
}
