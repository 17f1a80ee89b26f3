package schedule

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

// An operator pauses a schedule, repairs it, and resumes it. Only the latest time of the whole pause runs.
func TestReplaceInPause(t *testing.T) {
	for _, c := range []struct{ resume, began, skipped string }{
		{"12:38", "12:30", "12:10 12:20"},
		{"12:45", "12:40", "12:10 12:20 12:30"},
	} {
		b := newBoard(t, func(*Spec) {})
		b.change(Command{Action: Pause})
		for _, at := range []string{"12:15", "12:35"} {
			b.until(at)
			b.spec.Description = at
			b.change(Command{Action: Replace, Spec: &b.spec})
		}
		b.until(c.resume)
		b.change(Command{Action: Resume})
		b.end(completed)
		b.want(c.began, c.skipped)
	}
}

// Times wait for the run of a backfill. If runs are slower than the schedule, later times must not line up
// behind these, or the schedule would never catch up.
func TestOverlapAfterBackfill(t *testing.T) {
	for _, overlap := range []Overlap{Skip, Queue, Cancel} {
		t.Run(string(overlap), func(t *testing.T) {
			b := newBoard(t, func(s *Spec) { s.Overlap = overlap })
			b.change(Command{Action: Backfill, From: noon, To: noon})
			for range 20 {
				b.until(b.env.Now.Add(25 * time.Minute).Format("15:04"))
				b.end(completed)
			}
			if v := b.s.View(b.env.Now); v.Waiting > 0 || (overlap == Cancel) != (len(b.ends) > 0) {
				t.Errorf("%d times wait, %d runs were canceled; started %v", v.Waiting, len(b.ends), b.began)
			}
		})
	}
}

// A schedule that has forgotten which times have run does not remember them after a backfill of older ones.
func TestForgottenTimesStayUnknown(t *testing.T) {
	b := newBoard(t, func(s *Spec) { s.Cron = "* * * * *" })
	for range 2 * maxSpans { // every second time is skipped
		b.until(b.env.Now.Add(2 * time.Minute).Format("15:04"))
		b.end(completed)
	}
	b.change(Command{Action: Backfill, From: noon.Add(-time.Hour), To: noon.Add(-time.Hour), Again: true})
	ran := noon.Add(time.Minute)
	if a := b.change(Command{Action: Backfill, From: ran, To: ran}); a.Times != 0 {
		t.Errorf("%s runs twice", b.began[0])
	}
}

func TestQueuedTimeIsTooLate(t *testing.T) {
	b := newBoard(t, func(s *Spec) { s.Overlap, s.Missed, s.TooLate = Queue, RunNone, Duration(30*time.Minute) })
	b.until("12:25")
	b.change(Command{Action: Pause})
	b.end(completed)
	b.until("12:55")
	b.change(Command{Action: Resume})
	b.want("12:10", "12:20 12:50x3")
}

// The times of a pause are decided at its end. Until then, a backfill must not say that there are none.
func TestBackfillInPause(t *testing.T) {
	b := newBoard(t, func(*Spec) {})
	b.change(Command{Action: Pause})
	b.until("12:35")
	if a := b.change(Command{Action: Backfill, From: noon.Add(time.Minute), To: b.env.Now}); !strings.Contains(a.Error, "resume") {
		t.Errorf("times of the pause: %+v", a)
	}
	if a := b.change(Command{Action: Backfill, From: noon, To: noon.Add(time.Minute)}); a.Times != 1 {
		t.Errorf("a time before the pause: %+v", a)
	}
}

// Missed times that were left over after the last run have not run.
func TestBackfillAfterLastRun(t *testing.T) {
	b := newBoard(t, func(s *Spec) { s.Missed, s.Runs = RunAll, 1 })
	b.change(Command{Action: Pause})
	b.until("12:35")
	b.change(Command{Action: Resume})
	b.end(completed)
	b.until("12:45")
	if a := b.change(Command{Action: Backfill, From: noon.Add(time.Minute), To: noon.Add(30 * time.Minute)}); a.Times != 2 {
		t.Errorf("%+v, want 2 times", a)
	}
}

// A time waits twice: as a missed one, which is then too late, and in a backfill, which runs it.
func TestBackfillOfTimeThatWaits(t *testing.T) {
	b := newBoard(t, func(s *Spec) { s.Missed, s.TooLate = RunAll, Duration(16*time.Minute) })
	b.change(Command{Action: Pause})
	b.until("12:25")
	b.change(Command{Action: Resume})
	at := noon.Add(20 * time.Minute)
	b.change(Command{Action: Backfill, From: at, To: at, Again: true})
	b.until("12:38")
	b.end(completed)
	b.end(completed)
	b.want("12:10 12:30 12:20", "12:20")
	if a := b.change(Command{Action: Backfill, From: at, To: at}); a.Times != 0 {
		t.Error("12:20 runs twice")
	}
}

func TestStoredInputKeepsItsBytes(t *testing.T) {
	for _, input := range []string{
		"\x20\x31", // Protocol Buffers: field 4 is 49
		`{"a": "b&c"}`,
		`"` + strings.Repeat("<", MaxInputBytes-2) + `"`,
	} {
		stored, err := json.Marshal(Target{Input: history.Payload(input)})
		if err != nil {
			t.Fatal(err)
		}
		var read Target
		if err := json.Unmarshal(stored, &read); err != nil || !bytes.Equal(read.Input, []byte(input)) {
			t.Errorf("%.20q became %.20q, %v", input, read.Input, err)
		}
	}
}

// withoutIceland makes calendars on a node that does not know one zone.
func withoutIceland(s *Spec) (*Calendar, error) {
	if s.Zone == "Iceland" {
		return nil, errors.New("no such zone")
	}
	return NewCalendar(s)
}

func TestReplaceWithUnknownZone(t *testing.T) {
	b := newBoard(t, func(*Spec) {})
	b.env.NewCalendar, b.spec.Zone = withoutIceland, "Iceland"
	if a := b.change(Command{Action: Replace, Spec: &b.spec}); !strings.Contains(a.Error, "no such zone") {
		t.Errorf("%+v", a)
	}
	b.until("12:15")
	b.want("12:10", "")
}

// Times of an earlier spec wait for a node that knows their zone, and the schedule says so.
func TestBacklogWithUnknownZone(t *testing.T) {
	b := newBoard(t, func(s *Spec) { s.Zone = "Iceland" })
	b.change(Command{Action: Backfill, From: noon.Add(-10 * time.Minute), To: noon})
	b.spec.Zone = "UTC"
	b.change(Command{Action: Replace, Spec: &b.spec})
	b.env.NewCalendar = withoutIceland
	b.end(completed)
	if !strings.Contains(b.s.Trouble, "no such zone") {
		t.Errorf("the trouble is %q", b.s.Trouble)
	}
	b.env.NewCalendar = NewCalendar
	b.until("12:05")
	b.want("11:50 12:00", "")
}

func TestWhichRunsCountAsFailed(t *testing.T) {
	for _, c := range []struct {
		until  string // the schedule cancels the run at 12:20
		status history.Status
		failed int64
	}{
		{"12:15", history.Canceled, 1},
		{"12:25", history.Canceled, 0},
		{"12:25", history.Failed, 1},
	} {
		b := newBoard(t, func(s *Spec) { s.Overlap = Cancel })
		b.until(c.until)
		b.end(history.Outcome{Status: c.status})
		if b.s.Failed != c.failed {
			t.Errorf("%+v: %d failed", c, b.s.Failed)
		}
		b.s.Ended(b.env, history.Outcome{Instance: b.s.Recent[0].Instance, Status: history.Completed})
		if b.s.Failed != 0 {
			t.Errorf("%+v: %d failed after a rewind", c, b.s.Failed)
		}
	}
}

// Runs that are always too slow take one entry, so an older reason stays visible.
func TestOverlapSkipsAreMerged(t *testing.T) {
	for _, overlap := range []Overlap{Skip, Queue, Cancel} {
		b := newBoard(t, func(s *Spec) { s.Overlap = overlap })
		b.change(Command{Action: Pause})
		b.until("12:25")
		b.change(Command{Action: Resume})
		for range maxSkipped {
			b.until(b.env.Now.Add(30 * time.Minute).Format("15:04"))
			b.end(completed)
		}
		if s := b.s.Skipped; len(s) != 2 || !strings.Contains(s[0].Reason, "paused") || s[1].Count != b.s.SkippedCount-1 {
			t.Errorf("%s: %v", overlap, s)
		}
	}
}

func TestRefusedTriggerNamesTheRun(t *testing.T) {
	b := newBoard(t, func(*Spec) {})
	b.until("12:15")
	if a := b.change(Command{Action: Trigger}); !strings.Contains(a.Error, string(b.s.Running[0].Instance)) {
		t.Errorf("%+v", a)
	}
}

func TestAllRunsTimesThatAreLessThanAMinuteLate(t *testing.T) {
	b := newBoard(t, func(s *Spec) { s.Cron, s.Missed = "*/20 * * * * *", RunAll })
	b.env.Now = noon.Add(time.Minute) // the wake-up comes late
	b.until("12:01")
	for len(b.s.Running) > 0 {
		b.end(completed)
	}
	b.want("12:00 12:00 12:01", "")
}
