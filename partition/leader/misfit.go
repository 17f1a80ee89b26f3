package leader

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"runtime"
	"strings"

	"github.com/reprise-run/reprise/api"
)

// Rows that contradict each other come from a bug, or from damage that no checksum has noticed. A leader
// that meets them gives up. What it has not proposed is lost, as in a crash, but its process goes on: that
// is the user's service, and it leads other partitions.

var errMisfit = errors.New("stored rows do not fit")

// withoutRecord is the error for a pending activity whose instance does not exist.
func withoutRecord(ref api.InstanceRef, taskID int32) error {
	return fmt.Errorf("%w: activity %d of %s is pending, but the instance has no record", errMisfit, taskID, named(ref))
}

func named(ref api.InstanceRef) string {
	if ref.ID == "" {
		return "no instance"
	}
	return fmt.Sprintf("instance %q in task hub %q", ref.ID, ref.Hub)
}

// surviving calls fn, and returns a panic in the leader's own code as an error. where describes what fn does.
// Other parts of the node may hold locks that all leaders need, so their panics still end the process.
func surviving(fn func() error, where func() string) (err error) {
	defer func() {
		cause := recover()
		if cause == nil {
			return
		}
		calls, own := panicCalls()
		if !own {
			panic(cause)
		}
		err = fmt.Errorf("panic in the leader, in %s: %v (%s)", where(), cause, strings.Join(calls, ", called by "))
	}()
	return fn()
}

// ownCode matches the functions that work on rows and share no state with other leaders.
var ownCode = regexp.MustCompile(`/reprise/(partition|partition/leader|history|timeline|internal/pack)\.`)

// panicCalls returns the lines between a panic and [surviving], and whether all are in [ownCode] or in
// Go's library. Call it from the deferred function.
func panicCalls() (calls []string, own bool) {
	var stack [64]uintptr
	const skip = 3 // runtime.Callers, this function and the deferred one
	frames := runtime.CallersFrames(stack[:runtime.Callers(skip, stack[:])])
	for {
		f, more := frames.Next()
		host, _, hasPath := strings.Cut(f.Function, "/")
		switch {
		case !more || strings.HasSuffix(f.Function, "/leader.surviving"):
			return calls, true
		case ownCode.MatchString(f.Function):
			calls = append(calls, fmt.Sprintf("%s:%d", path.Base(f.File), f.Line))
		case hasPath && strings.Contains(host, "."): // not in Go's library
			return nil, false
		}
	}
}
