package leader

import (
	"errors"
	"fmt"
	"runtime/debug"
)

// Rows that contradict each other come from a bug, or from damage that no checksum has noticed. A leader
// that meets them gives up. What it has not proposed is lost, as in a crash, but its process goes on: that
// is the user's service, and it leads other partitions.

var errMisfit = errors.New("stored rows do not fit")

// withoutRecord is the error for a pending activity whose instance does not exist.
func withoutRecord(ref InstanceRef, taskID int32) error {
	return fmt.Errorf("%w: activity %d of %s is pending, but the instance has no record", errMisfit, taskID, named(ref))
}

// runGuarded is [loop.run], but returns a panic as an error.
func (l *loop) runGuarded() (err error) {
	defer catchPanic(&err, func() string { return "the loop, which had last looked up " + named(l.instances.lastLoaded) })
	return l.run()
}

// catchPanic turns a panic into an error. Defer it.
func catchPanic(err *error, where func() string) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("panic in the leader, in %s: %v\n%s", where(), cause, debug.Stack())
	}
}

func named(ref InstanceRef) string {
	if ref.ID == "" {
		return "no instance"
	}
	return fmt.Sprintf("instance %q in task hub %q", ref.ID, ref.Hub)
}
