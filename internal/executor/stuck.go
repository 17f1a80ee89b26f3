package executor

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/fairclock"
)

// Stuck is user code that has run for longer than [Options.TurnLimit] without yielding. Time in
// which it has waited for a processor does not count.
type Stuck struct {
	Hub       history.TaskHub
	Instance  history.InstanceID
	Execution history.ExecutionID
	Name      string // of the orchestration or the entity
	Since     time.Time
	// Unloading means that a deferred function of an unloaded execution is stuck.
	Unloading bool
	// Stack has functions and source lines, innermost first.
	Stack string
}

// watch knows the running user code, and logs code that does not yield. It is safe for
// concurrent use.
type watch struct {
	limit time.Duration
	dev   *atomic.Bool
	log   *slog.Logger
	clock fairclock.Clock

	mu     sync.Mutex // guards the fields below, and some of each turn
	turns  map[*turn]struct{}
	timer  *time.Timer
	armed  bool // timer will fire
	closed bool
}

func newWatch(o Options) *watch {
	return &watch{limit: o.TurnLimit, dev: o.Dev, log: o.Logger, turns: make(map[*turn]struct{})}
}

// begin is called when user code begins to run.
func (w *watch) begin(t *turn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.turns[t] = struct{}{}
	switch {
	case w.armed || w.closed:
		return
	case w.timer == nil:
		w.timer = time.AfterFunc(w.interval(), w.report)
	default:
		w.timer.Reset(w.interval())
	}
	w.armed = true
}

// interval returns the longest time between two looks at running code.
func (w *watch) interval() time.Duration { return min(w.limit, fairclock.Interval) }

// left returns how long code may still run before it is stuck. Call with mu held.
func (w *watch) left(t *turn) time.Duration {
	if t.reserves.Load() {
		t.waited = time.Now()
	}
	age := min(time.Since(t.since), time.Since(t.waited))
	if fairclock.Overdue(age, w.limit) && !w.dev.Load() {
		return 0
	}
	return w.limit - w.clock.Read(&t.stopwatch, age)
}

// end is called when the code has yielded.
func (w *watch) end(t *turn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.turns, t)
}

// close ends the reports.
func (w *watch) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	if w.timer != nil {
		w.timer.Stop()
	}
}

// late returns the code that does not yield.
func (w *watch) late() (turns []*turn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for t := range w.turns {
		if t.reported || w.left(t) <= 0 {
			turns = append(turns, t)
		}
	}
	return turns
}

// stuck lists code that does not yield, the longest first.
func (w *watch) stuck() []Stuck {
	turns := w.late()
	if len(turns) == 0 {
		return nil
	}
	profile := goroutines()
	stuck := make([]Stuck, len(turns))
	for i, t := range turns {
		stuck[i] = Stuck{t.key.Hub, t.key.Instance, t.key.Execution, t.name, t.since, t.unloading, stackOf(profile, t.label)}
	}
	slices.SortFunc(stuck, func(a, b Stuck) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Instance, b.Instance))
	})
	return stuck
}

// report logs code that does not yield, once for each turn.
func (w *watch) report() {
	w.mu.Lock()
	w.armed = false
	next, watching := w.interval(), false
	var stuck []*turn
	for t := range w.turns {
		if t.reported {
			continue
		}
		if left := w.left(t); left > 0 {
			next, watching = min(next, left), true
			continue
		}
		t.reported = true
		stuck = append(stuck, t)
	}
	if watching && !w.closed {
		w.timer.Reset(next)
		w.armed = true
	}
	w.mu.Unlock()
	if len(stuck) == 0 {
		return
	}
	profile := goroutines()
	for _, t := range stuck {
		if call := t.local.Load(); call != nil {
			w.log.Warn("a turn is slow: it waits for a local activity; slow activities should not be local",
				"taskhub", string(t.key.Hub), "instance", string(t.key.Instance), "execution", string(t.key.Execution),
				"name", t.name, "since", t.since, "activity", call.attempt.task.Name)
			continue
		}
		text := "an orchestrator does not yield: it loops, or waits for something that is not durable"
		if t.key.Instance.IsEntity() {
			text = "an operation of an entity does not end: it loops or blocks"
		}
		w.log.Error(text,
			"taskhub", string(t.key.Hub), "instance", string(t.key.Instance), "execution", string(t.key.Execution),
			"name", t.name, "since", t.since, "unloading", t.unloading, "stack", stackOf(profile, t.label))
	}
}

// labelKey marks the goroutines of an execution in profiles.
const labelKey = "reprise-execution"

// labelled calls fn. The goroutines that it starts have the label.
func labelled(label string, fn func()) {
	pprof.Do(context.Background(), pprof.Labels(labelKey, label), func(context.Context) { fn() })
}

// goroutines returns the stacks of all goroutines as text.
func goroutines() string {
	var b bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&b, 1); err != nil {
		return ""
	}
	return b.String()
}

// callUser is the name of the function below which all user code runs.
var callUser = runtime.FuncForPC(reflect.ValueOf(engine.CallUser).Pointer()).Name()

// stackOf returns the stacks of the goroutines with the label, user code first.
func stackOf(profile, label string) string {
	want := fmt.Sprintf("# labels: {%q:%q}", labelKey, label)
	var users, others strings.Builder
	for block := range strings.SplitSeq(profile, "\n\n") {
		if !strings.Contains(block, want) {
			continue
		}
		out := &others
		if strings.Contains(block, callUser+"+") {
			out = &users
		}
		for line := range strings.Lines(block) {
			if _, frame, ok := strings.Cut(line, "\t0x"); ok && strings.HasPrefix(line, "#") {
				// "#	0xaddress	function+0x1	file:line"
				if _, place, ok := strings.Cut(frame, "\t"); ok {
					out.WriteString(strings.Join(strings.Fields(place), " ") + "\n")
				}
			}
		}
	}
	return users.String() + others.String()
}
