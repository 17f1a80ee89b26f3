package local

import (
	"log/slog"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync"
	"time"
)

// slowStart is how long a start may take before it is logged.
const slowStart = 10 * time.Second

// StartWatch logs what a slow start waits for, and again each time that its duration has doubled. It is safe for
// concurrent use.
type StartWatch struct {
	log      *slog.Logger
	function string // that starts the node
	began    time.Time

	mu    sync.Mutex // guards the fields below
	what  string
	since time.Time
	timer *time.Timer // nil after End
}

// WatchStart watches the function that calls it, until [StartWatch.End]. what is the first thing that it waits for.
func WatchStart(log *slog.Logger, what string) *StartWatch {
	pc, _, _, _ := runtime.Caller(1)
	now := time.Now()
	w := &StartWatch{log: log, function: runtime.FuncForPC(pc).Name(), began: now, what: what, since: now}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(slowStart, w.report)
	return w
}

// WaitsFor notes that the next step begins.
func (w *StartWatch) WaitsFor(what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.what, w.since = what, time.Now()
}

// End ends the watch. Call it once.
func (w *StartWatch) End() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer.Stop()
	w.timer = nil
}

func (w *StartWatch) report() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer == nil {
		return
	}
	total := time.Since(w.began)
	w.log.Warn("the start is slow", "waits-for", w.what, "waited", time.Since(w.since).Round(time.Second),
		"total", total.Round(time.Second), "stack", stacksIn(w.function))
	w.timer.Reset(total)
}

// stacksIn returns the stacks of the goroutines that are in a function. The others may belong to the user's service.
func stacksIn(function string) string {
	var profile, stacks strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&profile, 1); err != nil {
		return err.Error()
	}
	for stack := range strings.SplitSeq(profile.String(), "\n\n") {
		if !strings.Contains(stack, function+"+") {
			continue
		}
		for line := range strings.Lines(stack) {
			if strings.HasPrefix(line, "#\t") { // then the address, the function and its place
				stacks.WriteString(strings.Join(strings.Fields(line)[2:], " ") + "\n")
			}
		}
	}
	return stacks.String()
}
