package history

import (
	"math"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// Event is one entry of an execution's history.
type Event struct {
	// ID is the orchestrator's own sequence number of the decision that the event
	// records. IDs grow strictly within a history. All other events have [NoID].
	ID int32
	// Omitted is the size of a large payload that was not read, because a replay does not need it. The body then has
	// none. It is not stored, and it is 0 in every history that a client gets.
	Omitted int32
	// Time is the partition's clock when the event was recorded.
	Time time.Time
	// Body says what happened.
	Body Body
	// Extra holds the fields of a Durable Task message that this version does not know.
	// They are returned unchanged. A [Note] is such a field, too.
	Extra []byte
}

// NoID is the ID of every event that does not record a decision.
const NoID int32 = -1

// Body says what happened. All bodies are in this package.
type Body interface {
	// Kind returns the number of the body's type in stored form.
	Kind() Kind
	// fields writes or reads the body, see codec.
	fields(*pack.Codec)
	// describe adds what distinguishes the event from others of its kind.
	describe(*line)
}

// LastTime is the last time that the stored form can hold, in the year 2262.
var LastTime = time.Unix(0, math.MaxInt64).UTC()

// StoredTime returns t as a history stores it: times after the year 2262 become the last
// one that fits.
func StoredTime(t time.Time) time.Time {
	if t.After(LastTime) {
		return LastTime
	}
	return t
}

// StepOf returns the name of the activity or the orchestration that a decision starts; empty for all other
// events.
func StepOf(body Body) string {
	switch b := body.(type) {
	case *TaskScheduled:
		return b.Name
	case *LocalTaskRun:
		return b.Name
	case *SubOrchestrationInstanceCreated:
		return b.Name
	}
	return ""
}
