package history

import "errors"

// The bounds of streams.
const (
	// MaxStreamItemBytes bounds one item.
	MaxStreamItemBytes = 256 << 10
	// MaxStreamBytes bounds what activities write to one stream of an instance, with what was retracted. The
	// orchestrator may publish as much again, so it can still report that an activity has filled the stream.
	MaxStreamBytes = 64 << 20
	// StreamItemOverhead is what an item counts beyond its payload.
	StreamItemOverhead = 16
	// MaxWrittenBytes bounds the items of a [Written], as [StreamWrite.Bytes] counts them.
	MaxWrittenBytes = 2 * MaxStreamItemBytes
	// MaxStreams bounds the streams of one instance.
	MaxStreams = 64
)

// FailureStreamFull is the type of the failure of an activity or orchestration that has exceeded
// [MaxStreamBytes] or [MaxStreams].
const FailureStreamFull = "stream-full"

// ValidateStreamName reports why a text cannot be the name of a stream.
func ValidateStreamName(name string) error { return validatePlainName("stream", name) }

// Published is an item that an orchestrator adds to a stream. It is final, and not a part of the history.
type Published struct {
	Stream string
	Value  Payload
}

// Written is what an attempt has written to streams, and no leader has confirmed yet. A leader may get
// parts of it several times.
type Written struct {
	Streams []StreamWrite
	// Progress is that of the heartbeat at which the counts [StreamWrite.Keep] were taken. It is saved in the
	// same entry as they are. Nil: there is no such heartbeat.
	Progress Payload
}

// StreamWrite is the part of [Written] for one stream.
type StreamWrite struct {
	Stream string
	// First is how many items the attempt has written to the stream before Items.
	First int64
	Items []Payload
	// Keep is how many of the attempt's items stay even if it fails. It is at most First + len(Items).
	Keep int64
}

// IsZero reports whether there is nothing to record. Encoders leave such a value out.
func (w Written) IsZero() bool { return len(w.Streams) == 0 && w.Progress == nil }

// Bytes returns about how much memory w holds.
func (w Written) Bytes() int {
	n := len(w.Progress)
	for _, s := range w.Streams {
		n += len(s.Stream) + s.Bytes()
	}
	return n
}

// Bytes returns how much the items count toward [MaxStreamBytes].
func (s StreamWrite) Bytes() int {
	n := StreamItemOverhead * len(s.Items)
	for _, item := range s.Items {
		n += len(item)
	}
	return n
}

// StreamCursor is a place in a stream, behind an item. The empty cursor is the beginning. It has
// letters, digits, - and _, and no other meaning for its holder.
type StreamCursor string

// StreamItem is an item as a reader gets it, or the retraction of items.
type StreamItem struct {
	Cursor StreamCursor
	// Task stands for the attempt that wrote the item, among those that wrote to the stream. 0 is the orchestrator.
	Task int64
	// Index counts the items of that attempt in the stream, from 0.
	Index int64
	// Activity is the name of the attempt's activity.
	Activity string
	// Retract says that this is no item: the items of Task from Index on are taken back.
	Retract bool
	Value   Payload
}

// StreamInfo describes a stream of an instance.
type StreamInfo struct {
	Name string
	// Items counts the items that are final or open.
	Items int64
	// Bytes is what counts toward the limits: what was written or published, with what was retracted.
	Bytes int64
	// OpenWriters is how many attempts have written to the stream and have no outcome yet.
	OpenWriters int64
}

// ErrCursor says that a cursor is no place in the stream.
var ErrCursor = errors.New("the cursor does not belong to this stream")

// ErrIndex says that the index of a write does not fit the items that its attempt has written.
var ErrIndex = errors.New("wrong index")
