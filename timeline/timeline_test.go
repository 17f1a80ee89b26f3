package timeline

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

var declined = &history.Failure{Message: "Declined"}

func at(second int) time.Time { return time.Unix(int64(second), 0).UTC() }

// past writes a history.
type past struct {
	events []history.Event
	now    time.Time
	next   int32
}

func started() *past {
	return new(past).arrive(0, &history.ExecutionStarted{Name: "order", Input: history.Payload("1")})
}

func (p *past) arrive(second int, body history.Body) *past {
	p.now = at(second)
	p.events = append(p.events, history.Event{ID: history.NoID, Time: p.now, Body: history.OrchestratorStarted{}}, history.Event{ID: history.NoID, Time: p.now, Body: body})
	return p
}

func (p *past) decide(bodies ...history.Body) *past {
	for _, body := range bodies {
		p.events = append(p.events, history.Event{ID: p.next, Time: p.now, Body: body})
		p.next++
	}
	return p
}

func (p *past) builder(q Query) *Builder {
	b := NewBuilder(q, len(p.events))
	for _, e := range p.events {
		b.Add(e)
	}
	return b
}

func (p *past) timeline(q Query) Timeline { return p.builder(q).Finish(p.now, nil) }

func failedAttempt(number int32, end, retry int) history.Attempt {
	return history.Attempt{Number: number, Node: "a", Took: time.Second, End: at(end), Error: "busy", Retry: at(retry)}
}

// order has steps of every kind.
func order() *past {
	p := started().decide(&history.TaskScheduled{Name: "charge", Input: history.Payload("5")})
	p.arrive(9, &history.TaskCompleted{Result: history.Payload("6"), Attempts: []history.Attempt{failedAttempt(1, 2, 6), {Number: 2, Node: "b", Took: 2 * time.Second}}})
	p.decide(&history.TimerCreated{FireAt: at(60)})
	p.arrive(20, &history.EventRaised{Name: "approved"})
	p.decide(&history.TimerCanceled{TimerID: 1}, &history.EntityLockRequested{LockSet: []history.InstanceID{"@a@1"}})
	p.arrive(22, &history.EntityLockGranted{TaskID: 3}).decide(&history.EntityOperationCalled{Target: "@a@1", Operation: "add"})
	p.arrive(23, &history.EntityOperationCompleted{TaskID: 4}).decide(&history.EntityUnlockSent{TaskID: 3})
	p.decide(&history.LocalTaskRun{Name: "check", Attempt: 2, Failure: declined}, &history.SubOrchestrationInstanceCreated{Name: "ship", Instance: "kid"})
	p.decide(&history.SubOrchestrationInstanceCanceled{TaskID: 7, Request: true}, &history.TaskScheduled{Name: "mail", Earlier: 2})
	p.arrive(30, &history.SubOrchestrationInstanceFailed{TaskID: 7, Failure: declined})
	return p.decide(&history.ExecutionCompleted{Status: history.Failed, Failure: declined})
}

func checkRows(t *testing.T, rows []Row, want string) {
	t.Helper()
	got := ""
	for _, r := range rows {
		line := fmt.Sprintln(r.Kind, r.Name, r.Target, r.State)
		for _, s := range r.Segments {
			line += fmt.Sprintf(" | %d-%d %s#%d %s %s", s.Begin.Unix(), s.End.Unix(), s.Phase, s.Attempt, s.Node, s.Error)
		}
		if r.OmittedAttempts > 0 {
			line += fmt.Sprint(" | omitted ", r.OmittedAttempts)
		}
		got += "\n" + strings.ReplaceAll(strings.Join(strings.Fields(line), " "), "#0", "")
	}
	if got != want {
		t.Errorf("got%s\nwant%s", got, want)
	}
}

func TestSteps(t *testing.T) {
	got := order().builder(Query{}).Finish(at(99), []Awaited{{"late", at(0)}})
	checkRows(t, got.Rows, `
activity charge done | 0-1 queued#1 | 1-2 failed#1 a busy | 2-6 back-off#1 | 6-7 queued#2 | 7-9 running#2 b
timer timer canceled | 9-20 waiting
event approved done | 9-20 waiting
lock @a@1 @a@1 done | 20-22 waiting
entity add @a@1 done | 22-23 waiting
activity check failed | 23-23 failed#2 Declined
child ship kid failed | 23-30 failed Declined
activity mail canceled | 23-30 waiting`)
	if fmt.Sprint(got.Totals) != "[{queued 2s 2s} {running 2s 2s} {failed 8s 8s} {back-off 4s 4s} {waiting 32s 21s}]" ||
		got.Open || got.End != at(30) || got.Failures != 2 || got.FirstFailure != 17 || got.Events != 23 {
		t.Errorf("%+v", got)
	}
	if part := order().timeline(Query{6, 8}); len(part.Rows) != 2 || part.Begin != at(9) || part.End != at(20) || part.Failures != 2 {
		t.Errorf("%+v", part)
	}
}

func TestOpenSteps(t *testing.T) {
	task := &history.TaskScheduled{Name: "t"}
	b := started().decide(task, task, &history.TaskScheduled{Name: "t", Earlier: 2}, task, task).builder(Query{})
	b.AddPending(0, Pending{Earlier: []history.Attempt{failedAttempt(1, 1, 99)}, Number: 2}, at(10))
	b.AddPending(1, Pending{Earlier: []history.Attempt{failedAttempt(5, 6, 8)}, Number: 6, Running: true, Node: "b"}, at(10))
	b.AddPending(2, Pending{Number: 1}, at(10))
	b.AddUntaken(history.Event{Time: at(4), Body: &history.TaskFailed{TaskID: 3, Failure: declined, Attempts: []history.Attempt{failedAttempt(1, 1, 99)}}})
	b.AddUntaken(history.Event{Time: at(4), Body: &history.TaskCompleted{TaskID: 4, Attempts: []history.Attempt{{Number: 1, Took: time.Hour}}}})
	checkRows(t, b.Finish(at(10), []Awaited{{"go", at(0)}}).Rows, `
activity t open | 0-1 failed#1 a busy | 1-10 back-off#1
activity t open | 0-5 waiting | 5-6 failed#5 a busy | 6-8 back-off#5 | 8-10 running#6 b | omitted 4
activity t open | 0-10 queued#3
activity t failed | 0-1 failed#1 a busy | 1-4 back-off#1 | 4-4 failed Declined
activity t done | 0-4 running#1
event go open | 0-10 waiting`)
}

// A fork starts the open steps anew, and its child is another instance.
func TestFork(t *testing.T) {
	p := started().decide(&history.TaskScheduled{Name: "t"}, &history.SubOrchestrationInstanceCreated{Name: "c", Instance: "old"})
	p.arrive(50, &history.ExecutionRewound{Fork: "f", Execution: "ff"})
	p.arrive(52, &history.TaskCompleted{Attempts: []history.Attempt{{Number: 1, Took: time.Second}}})
	checkRows(t, p.timeline(Query{}).Rows, `
activity t done | 50-51 queued#1 | 51-52 running#1
child c `+string(history.ChildInstance("ff", 1))+` open | 50-52 running`)
}

// long has activities in batches, with names that take turns. Activity 7 of each thousand fails.
func long(steps, batch, names, attempts int) *past {
	p := started()
	for first := 0; first < steps; first += batch {
		for i := first; i < first+batch; i++ {
			p.decide(&history.TaskScheduled{Name: fmt.Sprint("t", i%names), Input: history.Payload(`"input"`)})
		}
		for i := first; i < first+batch; i++ {
			var all []history.Attempt
			for n := 1; n < attempts; n++ {
				all = append(all, failedAttempt(int32(n), 100*i+3*n, 100*i+3*n+1))
			}
			all = append(all, history.Attempt{Number: int32(attempts)})
			if i%1000 == 7 {
				p.arrive(100*(i+1), &history.TaskFailed{TaskID: int32(i), Failure: declined, Attempts: all})
			} else {
				p.arrive(100*(i+1), &history.TaskCompleted{TaskID: int32(i), Attempts: all})
			}
		}
	}
	return p
}

// Every answer keeps its bounds and counts each step once, and zooming reaches single steps.
func TestZoom(t *testing.T) {
	for _, shape := range [][4]int{{280, 1, 1, 10}, {281, 281, 1, 1}, {20000, 1, 2, 1}, {20000, 20000, 1, 1}, {5000, 10, 5000, 10}, {5000, 1, 9, 2}} {
		p, q, before := long(shape[0], shape[1], shape[2], shape[3]), Query{}, math.MaxInt
		for zooms := 0; before > 1; zooms++ {
			rows := p.timeline(q).Rows
			steps, failed, segments := 0, 0, 0
			for i, e := range p.events {
				if e.ID != history.NoID && i+1 >= q.From && (q.To == 0 || i+1 <= q.To) {
					if steps++; e.ID%1000 == 7 {
						failed++
					}
				}
			}
			for _, r := range rows {
				steps, failed, segments = steps-r.Count, failed-r.Failed, segments+len(r.Segments)
				checkSegments(t, r, shape[3])
			}
			largest := slices.MaxFunc(rows, func(a, b Row) int { return a.Count - b.Count })
			if steps != 0 || failed != 0 || len(rows) > MaxRows || segments > MaxSegments || largest.Count >= before || zooms > 3 {
				t.Fatalf("%v, zoom %d to %v: %d steps and %d failures missing, %d rows, %d segments, largest %+v", shape, zooms, q, steps, failed, len(rows), segments, largest)
			}
			q, before = Query{largest.From, largest.To}, largest.Count
		}
	}
}

func checkSegments(t *testing.T, r Row, attempts int) {
	t.Helper()
	if r.Count > 1 {
		if len(r.Segments) != 1+min(r.Failed, 3) {
			t.Fatalf("wrong marks of failures: %+v", r)
		}
		return
	}
	end := r.Begin
	for _, s := range r.Segments {
		if s.Begin != end {
			t.Fatalf("a gap: %+v", r)
		}
		if end = s.End; s.Phase == Failed || s.Phase == Running {
			attempts--
		}
	}
	if end != r.End || attempts != r.OmittedAttempts {
		t.Fatalf("time or attempts are missing: %+v", r)
	}
}

// Steps that wait at the same time count once in the elapsed time.
func TestTotalsStayWithinTheRun(t *testing.T) {
	b := started().decide(slices.Repeat([]history.Body{&history.TimerCreated{}}, 400)...).builder(Query{})
	if got := b.Finish(at(600), []Awaited{{"approved", at(0)}, {"rejected", at(0)}}).Totals; !slices.Equal(got, []Total{{Waiting, 402 * 10 * time.Minute, 10 * time.Minute}}) {
		t.Error(got)
	}
	b = started().decide(slices.Repeat([]history.Body{&history.TimerCreated{}}, 400)...).builder(Query{})
	if got := b.Finish(at(0).AddDate(1, 0, 0), nil).Totals; !slices.Equal(got, []Total{{Waiting, math.MaxInt64, 365 * 24 * time.Hour}}) {
		t.Errorf("the sum must not overflow: %v", got)
	}
	var c cover
	for i := range 3 * maxSpans {
		c.add(at(10*i), at(10*i+2))
		c.add(at(10*i+1), at(10*i+3))
	}
	if got := c.total(); got != 3*maxSpans*3*time.Second || len(c) > maxSpans {
		t.Errorf("%d spans cover %v", len(c), got)
	}
	if c.add(at(0), at(30*maxSpans)); c.total() != 30*maxSpans*time.Second {
		t.Errorf("with an interval over all others: %v", c.total())
	}
}

// Only what the code has taken is done.
func TestEventsAndUpdates(t *testing.T) {
	raised := func(name string) history.Body { return &history.EventRaised{Name: name} }
	p := started().arrive(1, raised("aproved")).arrive(2, raised("paid")).decide(&history.PatchApplied{Patch: "reprise.skipped-event-2: no number"})
	p.arrive(3, raised("paid")).arrive(3, raised("paid"))
	p.arrive(4, &history.UpdateRequested{Request: "a", Name: "add"}).arrive(5, &history.UpdateRequested{Request: "b", Name: "add"})
	p.arrive(6, &history.UpdateRequested{Request: "c", Name: "add"})
	p.decide(&history.UpdateCompleted{Request: "b", Failure: declined}, &history.UpdateCompleted{Request: "a"})
	b := p.builder(Query{})
	b.MarkUntaken([]history.Untaken{{Name: "aproved", Arrived: at(1)}, {Name: "paid", Arrived: at(3)}}, 2)
	checkRows(t, b.Finish(at(9), nil).Rows, `
event aproved untaken | 1-1 waiting
event paid skipped | 2-2 waiting no number
event paid done | 0-3 waiting
event paid untaken | 3-3 waiting
update add done | 3-4 waiting | 4-6 running
update add failed | 4-5 waiting | 5-6 failed Declined
update add open | 5-6 waiting | 6-9 running`)

	p = started()
	for i, id := range []string{"a", "b", "c"} {
		p.arrive(i+1, &history.UpdateRequested{Request: id, Name: "add", Sent: at(1)})
	}
	p.arrive(4, raised("add")).arrive(5, raised("add"))
	b = p.builder(Query{})
	b.MarkUntaken([]history.Untaken{{Name: "add", Update: true, Arrived: at(1)}}, 2)
	checkRows(t, b.Finish(at(9), nil).Rows, `
update add open | 0-1 waiting | 1-9 running
update add untaken | 2-2 waiting
update add untaken | 3-3 waiting
event add done | 1-4 waiting
event add done | 4-5 waiting`)

	b = p.decide(&history.ExecutionCompleted{Status: history.ContinuedAsNew}).builder(Query{})
	b.MarkCarried([]history.Untaken{{Name: "add"}, {Name: "add", Update: true, More: 1}})
	checkRows(t, b.Finish(at(9), nil).Rows, `
update add canceled | 0-5 waiting
update add untaken | 2-2 waiting
update add untaken | 3-3 waiting
event add done | 1-4 waiting
event add untaken | 5-5 waiting`)

	for _, events := range []int{30, 500} { // more than are listed; folded
		p, listed := started(), []history.Untaken(nil)
		for i := range events {
			if p.arrive(i, raised("tick")); i > 0 && i <= history.MaxUntaken {
				listed = append(listed, history.Untaken{Name: "tick", Arrived: at(i)})
			}
		}
		b := p.builder(Query{})
		b.MarkUntaken(listed, events-1)
		for i, r := range b.Finish(p.now, nil).Rows {
			if taken := i == 0 && r.Count == 1; (r.State == Done) != taken {
				t.Errorf("row %d of %d events is %s", i, events, r.State)
			}
		}
	}
}

func Benchmark100000Events(b *testing.B) {
	p := long(33333, 1, 2, 1)
	b.Run("timeline", func(b *testing.B) {
		for b.Loop() {
			p.timeline(Query{})
		}
	})
	b.Run("match", func(b *testing.B) {
		for b.Loop() {
			p.lines(LineQuery{Match: "declined"})
		}
	})
}
