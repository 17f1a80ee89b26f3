package reprisetest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/internal/contract"
)

// outcome is how one run of a test ended.
type outcome struct {
	failed, skipped bool
	log             string
	faults          []fault // that were injected, in order
	seen            baseline
}

// quote returns the log for a report.
func (o outcome) quote() string {
	return "Output of the test:\n  " + strings.ReplaceAll(strings.TrimSpace(o.log), "\n", "\n  ")
}

// run runs the test once, in a bubble of its own.
func (e *explorer) run(p plan) (o outcome) {
	in := &injector{
		plan: p, usual: e.usual, maxDelay: e.maxDelay, optional: e.optional, places: newPlaces(e.usual.texts),
		seen:  baseline{longest: map[string]time.Duration{}},
		tasks: map[string]contract.ActivityTask{}, cutOff: map[string]context.Context{},
	}
	r := &recorder{helpers: map[string]bool{}}
	defer func() {
		// synctest panics if goroutines stay blocked. After a failure that is no news.
		if v := recover(); v != nil && !r.Failed() {
			r.failWith(fmt.Sprint(v))
		}
		o = r.outcome()
		o.faults, o.seen = in.results()
	}()
	synctest.Test(e.t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(context.WithValue(t.Context(), injectorKey{}, in))
		r.TB, r.ctx = t, ctx
		in.overdue = time.NewTimer(time.Hour)
		in.overdue.Stop() // attach sets it
		began := time.Now()
		select {
		case <-r.start(func() { e.test(r) }):
		case <-in.overdue.C:
			r.failWith(fmt.Sprintf("the test has not ended after %v", time.Since(began).Round(time.Minute)))
		}
		took := time.Since(began)
		cancel()
		r.cleanUp()
		in.end(took)
	})
	return o
}

// end gives the functions of activities time to return. One that ignores its context outlives
// a crash, and a bubble must not end before its goroutines.
func (in *injector) end(took time.Duration) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.seen.took = took
	for pause := time.Second; in.running > 0 && pause < 30*24*time.Hour; pause *= 2 {
		in.mu.Unlock()
		time.Sleep(pause)
		in.mu.Lock()
	}
}

// results returns what the injector has done and seen.
func (in *injector) results() ([]fault, baseline) {
	in.mu.Lock()
	defer in.mu.Unlock()
	seen := in.seen
	seen.texts, seen.longest = in.places.seen(), maps.Clone(seen.longest)
	return slices.Clone(in.injected), seen
}
