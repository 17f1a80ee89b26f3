package api

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/timeline"
)

// StatusRequest reads an instance.
type StatusRequest struct {
	Instance InstanceRef
	Run      Run
	Payloads bool // read also its input, output and custom status
	// Execution is the current one, or one of [Instance].Earlier. Empty: the current one.
	Execution history.ExecutionID `msgpack:",omitempty"`
}

// WaitRequest waits until an instance has begun, or until it has ended.
type WaitRequest struct {
	Instance InstanceRef
	Run      Run
	Ended    bool // false: until it is no longer Pending
	Payloads bool
	// OrSuspended also ends a wait for the start if the instance is suspended before it has begun.
	OrSuspended bool `msgpack:",omitempty"`
}

// WatchRequest waits until an instance differs from what the caller has seen: its status,
// custom status, execution, tags, a request to end it, or what it waits for.
type WatchRequest struct {
	Instance InstanceRef
	Run      Run
	Seen     Seen
}

// Seen is what a watcher has seen last of an instance. The zero value is nothing.
type Seen struct {
	Epoch uint64 // of the leadership that showed it
	Sum   uint64 // a hash of what was shown
}

// WatchAnswer is the newest committed state of an instance. It has the custom status and, at the
// end, the output and the failure, but no input.
type WatchAnswer struct {
	Instance Instance
	Seen     Seen
}

// HistoryRequest reads a page of an execution's history.
type HistoryRequest struct {
	Instance  InstanceRef
	Run       Run
	Execution history.ExecutionID // empty: the current one
	// FromEpisode is where the page begins. It ends after about 1 MiB.
	FromEpisode int64
	// Outline says that the caller needs no payloads. The leader may leave them out.
	Outline bool `msgpack:",omitempty"`
	// Stored is like Outline, and also asks for [HistoryPage].Stored.
	Stored bool `msgpack:",omitempty"`
	// Earlier allows that Execution is one of [Instance].Earlier.
	Earlier bool `msgpack:",omitempty"`
}

// HistoryPage holds the events of whole episodes.
type HistoryPage struct {
	Execution   history.ExecutionID
	Events      []history.Event
	NextEpisode int64 // where the next page begins; 0: this is the last one
	// Stored has the same episodes in stored form, if the request has asked for that.
	Stored []history.StoredEpisode
	// QueueAge, Writer and Home are those of the run's record, for a fork.
	QueueAge history.QueueAge `msgpack:",omitempty"`
	Writer   uint64           `msgpack:",omitempty"`
	Home     string           `msgpack:",omitempty"`
}

// TimelineRequest reads the timeline of an execution.
type TimelineRequest struct {
	Instance  InstanceRef
	Query     timeline.Query
	Execution history.ExecutionID `msgpack:",omitempty"` // empty: the current one
}

// LinesRequest reads a page of an execution's history, as lines for people.
type LinesRequest struct {
	Instance  InstanceRef
	Query     timeline.LineQuery
	Execution history.ExecutionID `msgpack:",omitempty"` // empty: the current one
}

// SentStartsRequest asks whether children of an instance are still being started. The instance need not exist.
type SentStartsRequest struct {
	Instance InstanceRef
	Until    time.Time // later starts do not count; zero: all do
}

// SentStartsAnswer describes the starts that may not have arrived.
type SentStartsAnswer struct {
	Newest time.Time // when the last one was sent; zero: all have arrived
}
