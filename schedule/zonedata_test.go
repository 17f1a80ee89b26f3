package schedule

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// week moves a schedule through days, on nodes with different zone data.
type week struct {
	*board
	zone *time.Location // what the present node takes the zone of the schedule to be
	ran  []string       // local times, as the node that started each saw it
}

// newWeek creates a schedule that signals an entity, on Monday, 1 June, at 12:00 UTC.
func newWeek(t *testing.T, zone string, change func(*Spec)) *week {
	w := &week{board: &board{t: t, env: Env{Now: noon, Random: rand.New(rand.NewPCG(1, 1))}}}
	w.spec = Spec{Name: "n", Zone: "Europe/Berlin", Target: Target{Entity: "@e@k", Operation: "add"}}
	change(&w.spec)
	w.failOver(zone)
	w.change(Command{Action: Create, Spec: &w.spec})
	return w
}

// failOver moves the schedule to a node whose data have the rules of another zone.
func (w *week) failOver(zone string) {
	w.zone = mustZone(w.t.(*testing.T), zone)
	known := map[string]*Calendar{}
	w.env.NewCalendar = func(s *Spec) (c *Calendar, err error) {
		if known[s.Cron] == nil {
			known[s.Cron], err = NewCalendar(&Spec{Cron: s.Cron, Zone: zone})
		}
		return known[s.Cron], err
	}
	stored, err := json.Marshal(w.s)
	if w.s = (State{}); err != nil || json.Unmarshal(stored, &w.s) != nil {
		w.t.Fatal(err)
	}
}

func (w *week) record(e Effects) {
	for _, l := range slices.Concat(w.note(e).Signal, e.Start) {
		w.ran = append(w.ran, l.Time.In(w.zone).Format("Mon 02 15:04"))
	}
}

// pass lets time pass, and wake-ups come.
func (w *week) pass(d time.Duration) {
	end := w.env.Now.Add(d)
	for w.wake != nil && !w.wake.At.After(end) {
		wake := w.wake
		if w.wake = nil; wake.At.After(w.env.Now) {
			w.env.Now = wake.At
		}
		w.record(w.s.Woken(w.env, wake.Number))
	}
	w.env.Now = end
}

func (w *week) wantRuns(want string) {
	w.t.Helper()
	if got := strings.Join(w.ran, ", "); got != want {
		w.t.Errorf("ran %s, want %s; skipped %v; %s", got, want, w.s.Skipped, w.s.Trouble)
	}
}

const oneDay = 24 * time.Hour

// In June, Lagos is an hour behind Berlin, as if summer time were abolished.
func TestLocalTimeRunsOnce(t *testing.T) {
	for _, nodes := range [][2]string{{"Europe/Berlin", "Africa/Lagos"}, {"Africa/Lagos", "Europe/Berlin"}} {
		for _, missed := range []Missed{RunLatest, RunAll, RunNone} {
			for _, release03 := range []bool{false, true} {
				w := newWeek(t, nodes[0], func(s *Spec) { s.Cron, s.Missed = "0 9 * * *", missed })
				w.pass(oneDay)
				if release03 {
					w.s.DecidedLocal = time.Time{}
				}
				w.failOver(nodes[1])
				w.pass(2 * oneDay)
				w.wantRuns("Tue 02 09:00, Wed 03 09:00, Thu 04 09:00")
				if a := w.change(Command{Action: Backfill, From: noon, To: w.env.Now}); a.Times != 0 || w.s.SkippedCount != 0 {
					t.Errorf("%v, %s: a backfill runs %d times; skipped %v", nodes, missed, a.Times, w.s.Skipped)
				}
			}
		}
	}
}

// The schedule changes its node at random moments.
func TestRandomFailOvers(t *testing.T) {
	nodes := []string{"Europe/Berlin", "Africa/Lagos", "Africa/Abidjan", "Asia/Tehran"}
	for seed := range uint64(dose.Of(20, 500)) {
		r := rand.New(rand.NewPCG(seed, 0))
		w := newWeek(t, nodes[r.IntN(len(nodes))], func(s *Spec) { s.Cron, s.Missed = "0,30 9,10 2-4 * *", RunNone })
		for w.env.Now.Before(noon.Add(4 * oneDay)) {
			w.pass(time.Duration(r.Int64N(int64(2 * time.Hour))))
			w.failOver(nodes[r.IntN(len(nodes))])
		}
		var want []string
		for _, day := range []string{"Tue 02", "Wed 03", "Thu 04"} {
			want = append(want, day+" 09:00", day+" 09:30", day+" 10:00", day+" 10:30")
		}
		w.wantRuns(strings.Join(want, ", "))
	}
}

// Only one of two nodes knows that the clocks change in this night.
func TestFailOverWhileClocksChange(t *testing.T) {
	for _, night := range []time.Time{time.Date(2027, 3, 28, 0, 0, 0, 0, time.UTC), time.Date(2026, 10, 25, 0, 0, 0, 0, time.UTC)} {
		for seed := range uint64(dose.Of(30, 500)) {
			r := rand.New(rand.NewPCG(seed, 1))
			nodes := []string{"Europe/Berlin", []string{"Africa/Lagos", "Africa/Maputo"}[seed%2]}
			w := newWeek(t, nodes[0], func(s *Spec) { s.Cron, s.Missed = "30 2 25,28 3,10 *", RunNone })
			w.pass(night.Add(-time.Hour).Sub(noon))
			before := len(w.ran)
			for range 20 {
				w.failOver(nodes[r.IntN(2)])
				w.pass(time.Duration(r.Int64N(int64(20 * time.Minute))))
				w.record(w.s.do(w.env, func(*step) {})) // such as for a command
			}
			if w.pass(oneDay); len(w.ran) != before+1 {
				t.Errorf("%v, seed %d: ran %v", night, seed, w.ran[before:])
			}
		}
	}
}

func TestTimesThatWaitRunOnce(t *testing.T) {
	for _, nodes := range [][2]string{{"Europe/Berlin", "Africa/Lagos"}, {"Africa/Lagos", "Europe/Berlin"}} {
		w := newWeek(t, nodes[0], func(s *Spec) { s.Cron, s.Missed, s.Target = "0 9 * * *", RunAll, Target{Orchestration: "R"} })
		w.env.Now = noon.Add(4 * oneDay) // an outage
		w.pass(0)
		for i := 1; len(w.s.Running) > 0; i++ {
			w.failOver(nodes[i%2])
			outcome := completed
			outcome.Instance = w.s.Running[0].Instance
			w.record(w.s.Ended(w.env, outcome))
		}
		w.wantRuns("Tue 02 09:00, Wed 03 09:00, Thu 04 09:00, Fri 05 09:00")
	}
}

// With every hour, real time goes on, as when the clocks change.
func TestEveryHourFollowsRealTime(t *testing.T) {
	w := newWeek(t, "Europe/Berlin", func(s *Spec) { s.Cron = "0 * * * *" })
	for _, zone := range []string{"Africa/Lagos", "Europe/Berlin", "Africa/Lagos"} {
		w.failOver(zone)
		w.pass(time.Hour)
	}
	w.want("13:00 14:00 15:00", "")
}

func TestNodeDoesNotKnowTheZone(t *testing.T) {
	b := newBoard(t, func(s *Spec) { s.Zone = "Iceland" })
	b.env.NewCalendar = withoutIceland
	b.until("12:15")
	for _, action := range []Action{Trigger, Backfill} {
		if a := b.change(Command{Action: action, From: noon, To: noon}); !strings.Contains(a.Error, "cannot read its times: no such zone") {
			t.Errorf("%s: %+v", action, a)
		}
	}
	if a := b.change(Command{Action: Pause}); a.Error != "" || !b.s.Paused {
		t.Errorf("pause: %+v", a)
	}
	b.env.NewCalendar = NewCalendar
	b.change(Command{Action: Resume})
	b.want("12:10", "")
}
