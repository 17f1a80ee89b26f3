package workerwire

import (
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// A worker keeps what its attempts write to streams until a leader has committed it. Its node only passes it on.
const (
	// NoteMayWrite has no body. A worker of release 0.6 sends it before its first write to a stream, and waits until
	// its node has sent it back.
	NoteMayWrite = workerconn.Method("stream/may-write")
	// NoteWrite has a list of [contract.Writes] of one partition. On one connection, an attempt sends more only after
	// the verdict.
	NoteWrite = workerconn.Method("stream/write")
	// NoteWritten has a list of [WriteVerdict]. The node sends one for each of a [NoteWrite].
	NoteWritten = workerconn.Method("stream/written")
)

// WriteVerdict answers the last writes of an attempt.
type WriteVerdict struct {
	Attempt contract.AttemptID
	Verdict contract.WriteVerdict
}
