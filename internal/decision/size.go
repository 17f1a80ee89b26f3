package decision

import (
	"cmp"

	"github.com/reprise-run/reprise/history"
)

// The leader refuses a turn that is too large, and the engine pauses just before. So they must count alike.
const (
	// TurnBytes limits all payloads that one turn decides. The leader allows more if one of them is very large.
	TurnBytes = 32 << 20
	// TurnSentBytes limits the sum of their [SentBytes].
	TurnSentBytes = 24 << 20
	// RowBytes is the longest row that a log entry has whole.
	RowBytes = 256 << 10
	// PieceBytes is what it has of a longer one.
	PieceBytes = 128 << 10
)

// InlineBytes returns how many bytes of a row with this length are in the entry itself.
func InlineBytes(length int) int {
	if length > RowBytes {
		return PieceBytes
	}
	return length
}

// SentBytes returns how many bytes of an entry the message of a decision takes; 0 if it sends none.
func SentBytes(decision history.Body) int {
	switch b := decision.(type) {
	case *history.SubOrchestrationInstanceCreated:
		queue := 0
		if e := cmp.Or(b.Queue, history.QueueOfTags(b.Tags)); e != nil {
			queue = 3*len(e.Queue) + 2*len(e.Key) + len(b.Instance) + 256 // with the ask
		}
		return InlineBytes(queue + len(b.Name) + 2*len(b.Instance) + len(b.Version) + len(b.TellEnd) + history.TagBytes(b.Tags) + len(b.Input) + b.Trace.Bytes())
	case *history.EventSent:
		return InlineBytes(len(b.Name) + len(b.Instance) + history.TagBytes(b.Tags) + len(b.Input) + b.Trace.Bytes())
	case *history.EntityOperationSignaled:
		return InlineBytes(len(b.Operation) + len(b.Target) + len(b.Input) + b.Trace.Bytes())
	case *history.EntityOperationCalled:
		return InlineBytes(2*len(b.Operation) + 2*len(b.Target) + len(b.Input) + b.Trace.Bytes())
	}
	return 0
}
