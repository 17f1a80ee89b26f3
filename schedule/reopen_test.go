package schedule

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

// failedAtTen returns a schedule at 12:15 whose first run has failed.
func failedAtTen(t *testing.T, policy Overlap) (*board, Run) {
	b := newBoard(t, func(s *Spec) { s.Overlap = policy })
	b.until("12:15")
	b.end(history.Outcome{Status: history.Failed})
	return b, Run{Time: b.s.Recent[0].Time, Instance: b.s.Recent[0].Instance}
}

func TestUnusedReservationOnlyDelays(t *testing.T) {
	b, run := failedAtTen(t, Skip)
	b.change(Command{Action: Reserve, Run: run})
	b.until("12:24")
	b.want("12:10", "")
	b.until("12:25")
	b.want("12:10 12:20", "")
	if a := b.change(Command{Action: Reserve, Run: run}); a.Instance != b.s.Running[0].Instance || len(b.s.Running) != 1 {
		t.Errorf("a reservation beside the next run: %+v, %+v", a, b.s.Running)
	}
}

func TestUnusedReservationSkipsNoTime(t *testing.T) {
	b := newBoard(t, func(s *Spec) { s.Cron = "*/3 * * * *" })
	b.change(Command{Action: Reserve, Run: Run{Instance: "earlier"}})
	b.until("12:10")
	for len(b.s.Running) > 0 {
		b.end(completed)
	}
	b.want("12:03 12:06 12:09", "")
}

func TestRepairsInTurnOnlyDelay(t *testing.T) {
	b := newBoard(t, func(*Spec) {})
	for _, end := range []string{"12:08", "12:35", "12:41"} {
		run := Run{Time: noon.Add(-time.Hour), Instance: history.InstanceID(end)}
		b.change(Command{Action: Reserve, Run: run})
		b.note(b.s.Reopened(b.env, run))
		b.until(end)
		for len(b.s.Running) > 0 {
			b.end(completed)
		}
	}
	b.want("12:10 12:20 12:30 12:40", "")
}

func TestReservationOutlastsAnOutage(t *testing.T) {
	b, run := failedAtTen(t, Cancel)
	b.change(Command{Action: Reserve, Run: run})
	b.env.Now = noon.Add(65 * time.Minute)
	b.until("13:11")
	b.change(Command{Action: Trigger})
	b.ends = nil // the run may have missed that request
	b.note(b.s.Reopened(b.env, run))
	if len(b.began) != 1 || !slices.Equal(b.ends, []history.InstanceID{run.Instance}) {
		t.Errorf("started %v, canceled %v", b.began, b.ends)
	}
}

func TestReservationOvertakesTheEnd(t *testing.T) {
	b := newBoard(t, func(*Spec) {})
	b.until("12:19")
	run := Run{Time: b.s.Running[0].Time, Instance: b.s.Running[0].Instance}
	b.change(Command{Action: Reserve, Run: run})
	b.end(history.Outcome{Status: history.Failed})
	b.until("12:21")
	b.note(b.s.Reopened(b.env, run))
	b.want("12:10", "")
	b.end(completed)
	b.want("12:10 12:20", "")
	if b.s.Started != 2 || b.s.Failed != 0 {
		t.Errorf("%d started, %d failed", b.s.Started, b.s.Failed)
	}
}

// Two runs have failed on the same last result. The first is rewound, and completes.
func TestEarlierTimeOvertakes(t *testing.T) {
	b, first := failedAtTen(t, Skip)
	b.until("12:21")
	b.end(history.Outcome{Status: history.Failed})
	second, seen := b.s.Recent[1], b.s.LastCompleted().Instance
	if b.s.Overtaken(first) || b.s.Overtaken(second) {
		t.Error("a failure has overtaken a run")
	}
	b.note(b.s.Reopened(b.env, first))
	b.end(completed)
	if a := b.change(Command{Action: Reserve, Run: second, After: &seen}); !b.s.Overtaken(second) || a.Instance != first.Instance {
		t.Errorf("the second run may repeat the work of the first: %+v", a)
	}
}

func TestOnlyANewRunShowsThatTheCodeHasRun(t *testing.T) {
	b, run := failedAtTen(t, Skip)
	want := func(after string, hasRun bool) {
		if start, _ := b.s.View(b.env.Now).Start(); start.HasRun != hasRun {
			t.Errorf("after %s: %+v", after, start)
		}
	}
	b.note(b.s.Reopened(b.env, run))
	b.end(completed)
	want("a reopened run", false)
	b.until("12:21")
	b.end(completed)
	want("a new run", true)
	spec := b.s.Spec
	spec.Target.Version = "next"
	b.change(Command{Action: Replace, Spec: &spec})
	want("a change", false)
}

func TestIDsFollowFromTheSeed(t *testing.T) {
	next := func(s State, random uint64) history.InstanceID {
		env := Env{Now: noon.Add(10 * time.Minute), Random: rand.New(rand.NewPCG(random, 0)), NewCalendar: NewCalendar}
		if !s.Exists() {
			s.Change(env, "n", Command{Request: "1", Action: Create, Spec: &Spec{Name: "n", Cron: "*/10 * * * *", Target: Target{Orchestration: "R"}}})
			env.Now = s.WakeAt
		}
		return s.Woken(env, s.WakeNumber).Start[0].Instance
	}
	if a, b := next(State{}, 1), next(State{}, 2); a == b {
		t.Errorf("two schedules with the same name and times have both started %s", a)
	}
	old := newBoard(t, func(*Spec) {}).s
	old.Seed = ""
	if a, b := next(old, 1), next(old, 2); a != b {
		t.Errorf("a schedule without a seed has started %s, and after a restore %s", a, b)
	}
}

func TestSeedDoesNotFollowFromAnOldState(t *testing.T) {
	second := func(random uint64) history.InstanceID {
		b := newBoard(t, func(s *Spec) { s.Overlap = Allow })
		b.s.Seed, b.env.Random = "", rand.New(rand.NewPCG(random, 0))
		b.until("12:20")
		return b.s.Running[1].Instance
	}
	if id := second(1); id == second(2) {
		t.Errorf("a reader of the state can compute %s", id)
	}
}

func TestTakenIDIsNotTriedAgain(t *testing.T) {
	b, _ := failedAtTen(t, Skip)
	b.until("12:20")
	taken := b.s.Running[0].Instance
	b.end(history.Outcome{Status: history.Failed, Failure: &history.Failure{Type: history.FailureExists}})
	if r := b.s.Running[0]; r.Instance == taken || !TimeOf(r.Instance, nil).Equal(r.Time) {
		t.Errorf("after %s was taken: %+v", taken, r)
	}
}

// The schedule remembers only its last runs.
func TestCountsAfterAForgottenRunIsReopened(t *testing.T) {
	for before, want := range map[string][2]int64{"Failed": {0, -1}, "Terminated": {0, -1}, "Completed": {0, 0}, "": {1, 0}} {
		b, run := failedAtTen(t, Skip)
		for range maxRecent {
			b.change(Command{Action: Trigger})
			b.end(completed)
		}
		started, failed := b.s.Started, b.s.Failed
		run.Status = before
		b.note(b.s.Reopened(b.env, run))
		b.end(completed)
		if got := [2]int64{b.s.Started - started, b.s.Failed - failed}; got != want {
			t.Errorf("%q: the started and the failed runs change by %v, want %v", before, got, want)
		}
	}
}
