package reprisetest

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
)

// maxLogBytes limits the log of a run. Its end is kept.
const maxLogBytes = 1 << 20

// recorder is the testing.TB of one run. It keeps failures and output from the real test,
// because only one run is worth a report. It is safe for concurrent use.
type recorder struct {
	testing.TB // of the bubble
	ctx        context.Context

	mu              sync.Mutex // guards the fields below
	failed, skipped bool
	log             []byte
	cleanups        []func()
	helpers         map[string]bool // names of functions
}

// start calls fn in a goroutine, which FailNow can end. It closes the channel after that.
func (r *recorder) start(fn func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		returned := false
		defer func() {
			if v := recover(); v != nil {
				r.failWith(fmt.Sprintf("panic: %v\n%s", v, debug.Stack()))
			} else if !returned && !r.Failed() && !r.Skipped() {
				r.failWith("the test called runtime.Goexit, or Fatal of another t")
			}
		}()
		fn()
		returned = true
	}()
	return done
}

// cleanUp calls the functions of Cleanup, the newest first.
func (r *recorder) cleanUp() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.cleanups) > 0 {
		last := len(r.cleanups) - 1
		fn := r.cleanups[last]
		r.cleanups = r.cleanups[:last]
		r.mu.Unlock()
		<-r.start(fn)
		r.mu.Lock()
	}
}

func (r *recorder) outcome() outcome {
	r.mu.Lock()
	defer r.mu.Unlock()
	return outcome{failed: r.failed, skipped: r.skipped, log: string(r.log)}
}

// Context implements [testing.TB].
func (r *recorder) Context() context.Context { return r.ctx }

// Cleanup implements [testing.TB].
func (r *recorder) Cleanup(fn func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cleanups = append(r.cleanups, fn)
}

// Log implements [testing.TB].
func (r *recorder) Log(args ...any) { r.print(fmt.Sprintln(args...)) }

// Logf implements [testing.TB].
func (r *recorder) Logf(format string, args ...any) { r.print(fmt.Sprintf(format, args...)) }

// Error implements [testing.TB].
func (r *recorder) Error(args ...any) { r.print(fmt.Sprintln(args...)); r.Fail() }

// Errorf implements [testing.TB].
func (r *recorder) Errorf(format string, args ...any) {
	r.print(fmt.Sprintf(format, args...))
	r.Fail()
}

// Fatal implements [testing.TB].
func (r *recorder) Fatal(args ...any) { r.print(fmt.Sprintln(args...)); r.FailNow() }

// Fatalf implements [testing.TB].
func (r *recorder) Fatalf(format string, args ...any) {
	r.print(fmt.Sprintf(format, args...))
	r.FailNow()
}

// Skip implements [testing.TB].
func (r *recorder) Skip(args ...any) { r.print(fmt.Sprintln(args...)); r.SkipNow() }

// Skipf implements [testing.TB].
func (r *recorder) Skipf(format string, args ...any) {
	r.print(fmt.Sprintf(format, args...))
	r.SkipNow()
}

// Fail implements [testing.TB].
func (r *recorder) Fail() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed = true
}

// FailNow implements [testing.TB].
func (r *recorder) FailNow() { r.Fail(); runtime.Goexit() }

// Failed implements [testing.TB].
func (r *recorder) Failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failed
}

// SkipNow implements [testing.TB].
func (r *recorder) SkipNow() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.skipped = true
	runtime.Goexit()
}

// Skipped implements [testing.TB].
func (r *recorder) Skipped() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.skipped
}

// Helper implements [testing.TB].
func (r *recorder) Helper() {
	caller, _ := callers(1).Next()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.helpers[caller.Function] = true
}

// Output implements [testing.TB].
func (r *recorder) Output() io.Writer { return r }

// Write adds to the log.
func (r *recorder) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.add(string(p))
	return len(p), nil
}

// failWith fails the run for a reason that has no source line.
func (r *recorder) failWith(reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed = true
	r.add(reason + "\n")
}

// print logs a text with the source line that called the method of testing.TB.
func (r *recorder) print(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	frames := callers(2)
	caller, more := frames.Next()
	for more && r.helpers[caller.Function] {
		caller, more = frames.Next()
	}
	r.add(fmt.Sprintf("%s:%d: %s\n", filepath.Base(caller.File), caller.Line, strings.TrimSuffix(text, "\n")))
}

// add needs mu.
func (r *recorder) add(text string) {
	r.log = append(r.log, text...)
	r.log = r.log[max(len(r.log)-maxLogBytes, 0):]
}

// callers returns the stack of its caller, without the innermost skip frames.
func callers(skip int) *runtime.Frames {
	stack := make([]uintptr, 50)
	return runtime.CallersFrames(stack[:runtime.Callers(skip+2, stack)])
}
