package activities

import "time"

// durations knows how long the attempts of each activity typically take. A short one stays on the node of its leader,
// because the messages to another node and back would cost more than the attempt.
type durations map[string]time.Duration

const (
	// shortInGo is the duration below which an activity in Go is short.
	shortInGo = time.Millisecond
	// shortOnWorker includes the way to the worker and back. nearAttempts of these stay on a node; more would only wait
	// there.
	shortOnWorker = 50 * time.Millisecond
	nearAttempts  = 32
	// maxDurations bounds the names. Workers can make up any number of them.
	maxDurations = 4096
)

// note moves the duration of an activity a step towards that of an attempt. This follows the median: an attempt that
// has waited for a processor counts no more than any other.
func (ds durations) note(activity string, took time.Duration) {
	typical, known := ds[activity]
	if !known && len(ds) >= maxDurations {
		clear(ds)
	}
	if known {
		took = min(max(took, typical-typical/4), typical+typical/3)
	}
	ds[activity] = max(took, shortInGo/10) // from near zero, it would take too many steps to become long
}

// below reports whether an activity is known to take less than a limit.
func (ds durations) below(activity string, limit time.Duration) bool {
	typical, known := ds[activity]
	return known && typical < limit
}
