package schedule

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

// board is a schedule that a test moves by hand.
type board struct {
	t     testing.TB
	s     State
	env   Env
	spec  Spec
	wake  *WakeUp
	began []string // times of what was started
	ends  []history.InstanceID
	count int
}

var noon = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

// newBoard creates a schedule for each ten minutes at 12:00.
func newBoard(t testing.TB, change func(*Spec)) *board {
	b := &board{t: t, env: Env{Now: noon, Random: rand.New(rand.NewPCG(1, 1)), NewCalendar: NewCalendar}}
	b.spec = Spec{Name: "n", Cron: "*/10 * * * *", Target: Target{Orchestration: "R"}}
	change(&b.spec)
	b.change(Command{Action: Create, Spec: &b.spec})
	return b
}

func (b *board) note(e Effects) Effects {
	if e.Wake != nil {
		b.wake = e.Wake
	}
	for _, s := range e.Start {
		b.began = append(b.began, s.Time.Format("15:04"))
	}
	for _, s := range e.Signal {
		b.began = append(b.began, s.Time.Format("15:04"))
	}
	b.ends = append(b.ends, e.Cancel...)
	return e
}

func (b *board) change(c Command) Answer {
	b.count++
	c.Request = fmt.Sprint(b.count)
	b.note(b.s.Change(b.env, b.spec.Name, c))
	a, _ := b.s.Answer(c.Request)
	return a
}

// until lets wake-ups come until a time, such as "12:30".
func (b *board) until(at string) {
	b.t.Helper()
	end := noon.Truncate(24 * time.Hour).Add(clockTime(b.t, at))
	for b.wake != nil && !b.wake.At.After(end) {
		w := b.wake
		b.wake = nil
		if w.At.After(b.env.Now) {
			b.env.Now = w.At
		}
		b.note(b.s.Woken(b.env, w.Number))
	}
	b.env.Now = end
}

func clockTime(t testing.TB, text string) time.Duration {
	at, err := time.Parse("15:04", text)
	if err != nil {
		t.Fatal(err)
	}
	return at.Sub(at.Truncate(24 * time.Hour))
}

// end ends the oldest run.
func (b *board) end(o history.Outcome) {
	b.t.Helper()
	if len(b.s.Running) == 0 {
		b.t.Fatal("nothing runs")
	}
	o.Instance = b.s.Running[0].Instance
	b.note(b.s.Ended(b.env, o))
}

func (b *board) want(began, skipped string) {
	b.t.Helper()
	if got := strings.Join(b.began, " "); got != began {
		b.t.Errorf("started %q, want %q", got, began)
	}
	var got []string
	for _, s := range b.s.Skipped {
		text := s.Time.Format("15:04")
		if s.Count > 1 {
			text += fmt.Sprint("x", s.Count)
		}
		got = append(got, text)
	}
	if got := strings.Join(got, " "); got != skipped {
		b.t.Errorf("skipped %q, want %q: %v", got, skipped, b.s.Skipped)
	}
}

var completed = history.Outcome{Status: history.Completed}

func TestOverlap(t *testing.T) {
	for _, c := range []struct {
		overlap                      Overlap
		before, after, then, skipped string
	}{
		{Skip, "12:10", "12:10", "12:10 12:50", "12:40x3"},
		{Queue, "12:10", "12:10 12:20", "12:10 12:20", "12:40x2"}, // 12:50 waits
		{Allow, "12:10 12:20 12:30 12:40", "12:10 12:20 12:30 12:40", "12:10 12:20 12:30 12:40 12:50", ""},
		{Cancel, "12:10", "12:10 12:40", "12:10 12:40", "12:30x2"},
	} {
		t.Run(string(c.overlap), func(t *testing.T) {
			b := newBoard(t, func(s *Spec) { s.Overlap = c.overlap })
			b.until("12:45")
			b.want(c.before, c.skipped)
			b.end(completed)
			b.want(c.after, c.skipped)
			b.until("12:55")
			b.want(c.then, c.skipped)
			if (c.overlap == Cancel) != (len(b.ends) > 0) {
				t.Errorf("canceled: %v", b.ends)
			}
		})
	}
}

func TestMissed(t *testing.T) {
	for _, c := range []struct {
		name           string
		change         func(*Spec)
		began, skipped string
	}{
		{"latest", func(*Spec) {}, "13:00", "12:50x5"},
		{"all", func(s *Spec) { s.Missed = RunAll }, "12:10 12:20 12:30 12:40 12:50 13:00", ""},
		{"none", func(s *Spec) { s.Missed = RunNone }, "", "13:00x6"},
		{"all but old ones", func(s *Spec) { s.Missed, s.TooLate = RunAll, Duration(30*time.Minute) }, "12:40 12:50 13:00", "12:30x3"},
		{"too late", func(s *Spec) { s.TooLate = Duration(time.Minute) }, "", "13:00x6"},
		{"all signals at once", func(s *Spec) {
			s.Missed, s.Target = RunAll, Target{Entity: "@e@k", Operation: "op"}
		}, "12:10 12:20 12:30 12:40 12:50 13:00", ""},
		{"only four runs", func(s *Spec) { s.Missed, s.Runs = RunAll, 4 }, "12:10 12:20 12:30 12:40", "13:00x2"},
	} {
		for _, paused := range []bool{true, false} {
			t.Run(fmt.Sprint(c.name, paused), func(t *testing.T) {
				b := newBoard(t, c.change)
				b.env.Now = noon.Add(time.Minute)
				if paused {
					b.change(Command{Action: Pause})
					b.until("13:05")
					b.change(Command{Action: Resume})
				} else {
					b.env.Now = noon.Add(65 * time.Minute) // the wake-up comes late
					b.note(b.s.Woken(b.env, b.wake.Number))
				}
				for len(b.s.Running) > 0 { // the clock stands still
					b.end(completed)
				}
				b.want(c.began, c.skipped)
			})
		}
	}
}

// A new spec does not change which times have come before.
func TestReplace(t *testing.T) {
	b := newBoard(t, func(s *Spec) { s.Missed = RunAll })
	b.change(Command{Action: Pause})
	b.until("12:35")
	next := b.spec
	next.Cron = "5 * * * *"
	b.change(Command{Action: Replace, Spec: &next})
	b.until("13:10")
	b.change(Command{Action: Resume})
	for len(b.s.Running) > 0 {
		b.end(completed)
	}
	b.want("12:10 12:20 12:30 13:05", "")
	if a := b.change(Command{Action: Backfill, From: noon, To: b.env.Now}); !strings.Contains(a.Error, "--again") {
		t.Errorf("the new times are not known: %+v", a)
	}
	if a := b.change(Command{Action: Backfill, From: noon, To: b.env.Now, Again: true}); a.Times != 2 {
		t.Errorf("%+v", a)
	}
}

// A backfill does not keep regular times from running, and they do not wait until it has ended.
func TestBackfillWhileItRuns(t *testing.T) {
	b := newBoard(t, func(*Spec) {})
	if a := b.change(Command{Action: Backfill, From: noon.Add(-time.Hour), To: noon.Add(time.Hour)}); a.Times != 7 {
		t.Errorf("%+v", a)
	}
	b.until("12:25")
	b.end(completed)
	b.end(completed)
	b.end(completed)
	b.want("11:00 12:10 12:20 11:10", "")
	if a := b.change(Command{Action: Backfill, From: noon.Add(-time.Hour), To: noon.Add(time.Hour)}); a.Times != 0 {
		t.Errorf("the same backfill again: %+v", a)
	}
}

// Somebody starts an orchestration with the ID of a run. The run gets another one.
func TestStolenID(t *testing.T) {
	b := newBoard(t, func(s *Spec) { s.Runs = 1 })
	b.until("12:15")
	stolen := b.s.Running[0].Instance
	b.end(history.Outcome{Status: history.Failed, Failure: &history.Failure{Type: history.FailureExists}})
	b.want("12:10 12:10", "")
	if r := b.s.Running; len(r) != 1 || r[0].Instance == stolen || b.s.Started != 1 {
		t.Errorf("%+v", b.s)
	}
	b.end(completed)
	if v := b.s.View(b.env.Now); v.Status != Ended || len(v.Next) > 0 || v.Counted != 1 || v.Reason != "it has run once" {
		t.Errorf("%+v", v)
	}
}

// A bug, or a node that does not know the zone, does not end a schedule, and loses no outcome.
func TestTrouble(t *testing.T) {
	for _, broken := range []func(*Spec) (*Calendar, error){
		func(*Spec) (*Calendar, error) { panic("a bug") },
		func(*Spec) (*Calendar, error) { return nil, fmt.Errorf("no such zone") },
		func(*Spec) (*Calendar, error) { return &Calendar{zone: time.UTC}, nil }, // it panics when it is asked
	} {
		b := newBoard(t, func(*Spec) {})
		b.until("12:15")
		b.env.NewCalendar = broken
		b.until("12:22")
		if b.wake == nil || b.s.Trouble == "" {
			t.Errorf("%+v", b.s)
		}
		b.end(completed)
		b.env.NewCalendar = NewCalendar
		b.until("12:25")
		b.want("12:10 12:20", "")
	}
}

// TestLostWakeUp: if a wake-up could not be sent, whatever comes next arms another one, also if it changes
// nothing.
func TestLostWakeUp(t *testing.T) {
	for name, next := range map[string]func(*board) Effects{
		"a repeated command": func(b *board) Effects {
			return b.s.Change(b.env, "n", Command{Request: "1", Action: Create, Spec: &b.spec})
		},
		"a wrong command": func(b *board) Effects { return b.s.Change(b.env, "n", Command{Request: "x", Action: "dance"}) },
		"a huge command":  func(b *board) Effects { return b.s.Change(b.env, "n", Command{Request: strings.Repeat("x", 1<<20)}) },
		"an old wake-up":  func(b *board) Effects { return b.s.Woken(b.env, 1) },
	} {
		b := newBoard(t, func(*Spec) {})
		if e := next(b); e.Wake != nil {
			t.Errorf("%s arms a second wake-up", name)
		}
		b = newBoard(t, func(*Spec) {})
		b.s.WakeAt = time.Time{}
		if e := next(b); e.Wake == nil {
			t.Errorf("after %s, the schedule sleeps forever", name)
		}
		if state, _ := json.Marshal(b.s); len(state) > 10_000 {
			t.Errorf("%s makes a state of %d bytes", name, len(state))
		}
	}
}

// A step costs little, because the steps of all schedules run on one node or a few.
func BenchmarkStep(bench *testing.B) {
	b := newBoard(bench, func(s *Spec) { s.Cron = "* * * * *" })
	calendar, _ := NewCalendar(&b.spec)
	b.env.NewCalendar = func(*Spec) (*Calendar, error) { return calendar, nil }
	for range 20 {
		b.env.Now = b.wake.At
		b.note(b.s.Woken(b.env, b.wake.Number))
		b.end(completed)
	}
	stored, _ := json.Marshal(b.s)
	for bench.Loop() { // a run has two steps
		for i := range 2 {
			s := State{}
			if err := json.Unmarshal(stored, &s); err != nil {
				bench.Fatal(err)
			}
			if i == 0 {
				b.env.Now = s.WakeAt
				s.Woken(b.env, s.WakeNumber)
			} else {
				s.Ended(b.env, history.Outcome{Instance: s.Running[0].Instance, Status: history.Completed})
			}
			var err error
			if stored, err = json.Marshal(s); err != nil {
				bench.Fatal(err)
			}
		}
	}
	bench.ReportMetric(float64(len(stored)), "state-bytes")
}
