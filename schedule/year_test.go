package schedule

import (
	"container/heap"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// A year of 100 schedules, with summer time, crashes, clocks that jump, pauses, backfills and stolen IDs. A
// list that is made by watching a clock says which times there were. Each of them must have run once, or be
// skipped with a reason. Backfills must run exactly the times that have not run.
func TestYear(t *testing.T) {
	from := time.Date(2025, 12, 1, 0, 0, 0, 0, time.UTC)
	for i, name := range []string{"UTC", "Europe/Berlin", "America/Santiago", "Australia/Lord_Howe"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		ticks := watchClock(zone, from, from.AddDate(2, 1, 0), tickLength)
		for seed := 25 * i; seed < 25*i+dose.Of(1, 25); seed++ {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				l := newLife(t, uint64(seed), name, ticks)
				l.live()
				l.check()
			})
		}
	}
}

// tickLength divides all times of TestYear.
const tickLength = 5 * time.Minute

// life is one schedule in a world without cluster.
type life struct {
	t          *testing.T
	random     *rand.Rand
	env        Env
	spec       Spec
	calendar   *Calendar
	err        error // of calendar
	state      State
	due        deliveries
	ran        map[int64]int // how often each time ran, except in backfills
	skipped    map[int64]int
	owed       map[int64]int // 1: a backfill must run the time
	backfilled map[int64]int
	expected   []int64 // also times before begin
	begin      time.Time
	end        time.Time
}

// delivery is a message to the schedule.
type delivery struct {
	at time.Time
	do func(Env, *State) Effects
}

type deliveries []delivery

func (d deliveries) Len() int           { return len(d) }
func (d deliveries) Less(i, j int) bool { return d[i].at.Before(d[j].at) }
func (d deliveries) Swap(i, j int)      { d[i], d[j] = d[j], d[i] }
func (d *deliveries) Push(x any)        { *d = append(*d, x.(delivery)) }
func (d *deliveries) Pop() any {
	x := (*d)[len(*d)-1]
	*d = (*d)[:len(*d)-1]
	return x
}

func newLife(t *testing.T, seed uint64, zone string, ticks []tick) *life {
	r := rand.New(rand.NewPCG(seed, 1))
	l := &life{t: t, random: r, ran: map[int64]int{}, skipped: map[int64]int{}, owed: map[int64]int{}, backfilled: map[int64]int{}}
	l.begin = time.Date(2026, time.Month(1+r.IntN(12)), 1+r.IntN(28), r.IntN(24), r.IntN(60), 30, 5e6, time.UTC)
	l.end = l.begin.AddDate(1, 0, 0)
	l.env = Env{Now: l.begin, Random: r, NewCalendar: func(*Spec) (*Calendar, error) { return l.calendar, l.err }}
	l.spec = Spec{
		Name: fmt.Sprint("s", seed), Zone: zone, Target: Target{Orchestration: "R"},
		Overlap: []Overlap{"", Skip, Queue, Allow, Cancel}[r.IntN(5)], Missed: []Missed{"", RunLatest, RunAll, RunAll, RunNone}[r.IntN(5)],
		Until:  l.end,
		Jitter: []Duration{0, 0, Duration(time.Minute), Duration(5 * time.Hour)}[r.IntN(4)],
	}
	if r.IntN(5) == 0 {
		l.spec.Target, l.spec.Overlap = Target{Entity: "@e@k", Operation: "op"}, ""
	}
	if seed%3 == 0 {
		l.spec.Target.Template = "{{.Time.Unix}}"
	}
	for _, at := range l.chooseTimes(seed, ticks) {
		if at.Before(l.end) {
			l.expected = append(l.expected, at.Unix())
		}
	}
	l.calendar, l.err = NewCalendar(&l.spec)
	if err := l.spec.Validate(); err != nil {
		t.Fatal(err)
	}
	return l
}

// chooseTimes sets the times of the spec, and returns the ticks that match.
func (l *life) chooseTimes(seed uint64, ticks []tick) []time.Time {
	r := l.random
	minute, hour, day := 5*r.IntN(12), r.IntN(4), r.IntN(7) // clocks are changed in these hours
	e := expression{second: set{0: true}}
	for month := range 12 {
		e.month[1+month] = true
	}
	e.minute[minute], e.hour[hour] = true, true
	switch kind := r.IntN(4); {
	case seed%50 == 1: // few run often, because those take most of the time
		return l.every(15*time.Minute, ticks)
	case seed%10 == 0:
		l.spec.Cron = fmt.Sprintf("%d * * * *", minute)
		for hour := range 24 {
			e.hour[hour] = true
		}
	case kind == 0:
		l.spec.Cron = fmt.Sprintf("%d %d * * *", minute, hour)
	case kind == 1:
		l.spec.Cron = fmt.Sprintf("*/20 %d,%d * * %d", hour, 12+hour, day)
		e.minute, e.hour[12+hour] = set{0: true, 20: true, 40: true}, true
		e.dayOfWeek = func(t time.Time) bool { return int(t.Weekday()) == day }
	case kind == 2:
		l.spec.Cron = fmt.Sprintf("%d %d %d * *", minute, hour, 1+day)
		e.dayOfMonth = func(t time.Time) bool { return t.Day() == 1+day }
	default:
		return l.every(time.Duration(8+r.IntN(400))*tickLength, ticks)
	}
	return e.times(ticks)
}

func (l *life) every(d time.Duration, ticks []tick) (times []time.Time) {
	if l.spec.Every = Duration(d); d%day == 0 { // midnight in the zone, on each such day since 1970
		e := expression{second: set{0: true}, minute: set{0: true}, hour: set{0: true}}
		for month := range 12 {
			e.month[1+month] = true
		}
		e.dayOfMonth = func(t time.Time) bool {
			return time.Date(t.Year(), t.Month(), t.Day(), 0, 0, 0, 0, time.UTC).Sub(epoch)%d == 0
		}
		return e.times(ticks)
	}
	for _, now := range ticks {
		if now.at%int64(d/time.Second) == 0 {
			times = append(times, time.Unix(now.at, 0))
		}
	}
	return times
}

func (l *life) send(at time.Time, do func(Env, *State) Effects) {
	heap.Push(&l.due, delivery{at: at, do: do})
}

func (l *life) command(at time.Time, c Command) {
	c.Request = fmt.Sprint(len(l.due), at.UnixNano(), c.Action)
	l.send(at, func(env Env, s *State) Effects { return s.Change(env, l.spec.Name, c) })
}

// backfill asks for the days before a time, and notes which of their times must run.
func (l *life) backfill(at time.Time) {
	c := Command{Request: at.String(), Action: Backfill, From: at.AddDate(0, 0, -1-l.random.IntN(7)), To: at}
	l.send(at, func(env Env, s *State) Effects {
		mayRefuse := s.Paused || !c.From.After(s.KnownFrom)
		effects := s.Change(env, l.spec.Name, c)
		a, _ := s.Answer(c.Request)
		if lost := s != &l.state; lost || a.Error != "" && mayRefuse {
			return effects
		}
		var want int64
		for _, t := range l.expected {
			if c.From.Unix() < t && t <= c.To.Unix() && l.owed[t] == 0 && (t < l.begin.Unix() || l.skipped[t] > 0) {
				l.owed[t] = 1
				want++
			}
		}
		if a.Times != want || a.Error != "" {
			l.t.Errorf("a backfill from %s: %+v, want %d times", c.From, a, want)
		}
		return effects
	})
}

// live lets a year pass, and then everything run that waits.
func (l *life) live() {
	l.command(l.begin, Command{Action: Create, Spec: &l.spec})
	for at := l.begin; at.Before(l.end.Add(-100 * time.Hour)); at = at.Add(time.Duration(l.random.Int64N(int64(600 * time.Hour)))) {
		l.command(at.Add(time.Second), Command{Action: Pause, Reason: "test"})
		l.command(at.Add(time.Duration(l.random.Int64N(int64(90*time.Hour)))), Command{Action: Resume})
		if l.random.IntN(2) == 0 {
			l.command(at.Add(time.Hour), Command{Action: Trigger})
		}
		for range l.random.IntN(3) {
			l.backfill(at.Add(time.Duration(l.random.Int64N(int64(150 * time.Hour)))))
		}
	}
	l.command(l.end.Add(-time.Hour), Command{Action: Resume})
	jump := l.begin.AddDate(0, 1, 0)
	for len(l.due) > 0 {
		next := heap.Pop(&l.due).(delivery)
		if next.at.After(l.env.Now) {
			l.env.Now = next.at.Add(time.Duration(l.random.IntN(3000)) * time.Millisecond)
		}
		if l.env.Now.After(jump) { // the clock jumps, and then stands still
			l.env.Now = l.env.Now.Add(time.Duration(l.random.Int64N(int64(150 * time.Hour))))
			jump = l.env.Now.Add(time.Duration(l.random.Int64N(int64(2000 * time.Hour))))
		}
		if l.random.IntN(30) == 0 { // a crash: what this step did is lost, and its message comes again
			lost := l.decoded()
			next.do(l.env, lost)
			heap.Push(&l.due, next)
			continue
		}
		if l.random.IntN(30) == 0 {
			l.state = *l.decoded()
		}
		count := l.state.SkippedCount
		l.carryOut(next.do(l.env, &l.state))
		l.noteSkipped(l.state.SkippedCount - count)
		if l.random.IntN(50) == 0 { // a message that a restart has repeated
			if number := l.state.WakeNumber - int64(l.random.IntN(2)) - 1; number > 0 {
				l.carryOut(l.state.Woken(l.env, number))
			}
		}
		if l.state.Trouble != "" {
			l.t.Fatal(l.state.Trouble)
		}
	}
}

// decoded returns the state as another node reads it.
func (l *life) decoded() *State {
	stored, err := json.Marshal(l.state)
	if err != nil {
		l.t.Fatal(err)
	}
	s := &State{}
	if err := json.Unmarshal(stored, s); err != nil {
		l.t.Fatal(err)
	}
	return s
}

func (l *life) carryOut(e Effects) {
	if w := e.Wake; w != nil {
		l.send(w.At, func(env Env, s *State) Effects { return s.Woken(env, w.Number) })
	}
	for _, signal := range e.Signal {
		l.noteRun(signal.Run)
	}
	for _, start := range e.Start {
		o := history.Outcome{Instance: start.Instance, Status: history.Completed}
		took := time.Duration(l.random.ExpFloat64() * float64(30*time.Minute))
		i := slices.IndexFunc(l.state.Running, func(r Run) bool { return r.Instance == start.Instance })
		switch {
		case i < 0:
			l.t.Fatalf("%s does not run", start.Instance)
		case l.random.IntN(20) == 0:
			o.Status, o.Failure, took = history.Failed, &history.Failure{Type: history.FailureExists}, 0
		default:
			l.noteRun(start.Run)
		}
		l.send(l.env.Now.Add(took), func(env Env, s *State) Effects { return s.Ended(env, o) })
	}
}

func (l *life) noteRun(r Run) {
	switch r.Cause {
	case Triggered:
	case Backfilled:
		l.backfilled[r.Time.Unix()]++
	default:
		l.ran[r.Time.Unix()]++
	}
}

// noteSkipped reads what the last step has skipped.
func (l *life) noteSkipped(count int64) {
	for i := len(l.state.Skipped) - 1; count > 0; i-- {
		if i < 0 {
			l.t.Fatalf("%d more skipped times are not in the list", count)
		}
		s := l.state.Skipped[i]
		if strings.HasPrefix(s.Reason, "it was triggered") {
			count--
			continue
		}
		at, _ := slices.BinarySearch(l.expected, s.Time.Unix())
		for range min(max(s.Count, 1), count) { // earlier steps have skipped the rest
			l.skipped[l.expected[at]]++
			at--
			count--
		}
	}
}

// check compares what happened with the list.
func (l *life) check() {
	wrong, runs := 0, 0
	for _, at := range l.expected {
		if at < l.begin.Unix() {
			continue
		}
		runs += l.ran[at]
		if l.ran[at]+l.skipped[at] != 1 {
			if wrong++; wrong < 5 {
				l.t.Errorf("%s: ran %d times, skipped %d times", time.Unix(at, 0).UTC(), l.ran[at], l.skipped[at])
			}
		}
		delete(l.ran, at)
		delete(l.skipped, at)
	}
	if len(l.ran)+len(l.skipped) > 0 {
		l.t.Errorf("these times are not in the list: ran %v, skipped %v", l.ran, l.skipped)
	}
	if !maps.Equal(l.backfilled, l.owed) {
		l.t.Errorf("backfills ran %v, want %v", l.backfilled, l.owed)
	}
	if l.spec.Missed == RunAll && (l.spec.Overlap == Allow || l.spec.Target.Entity != "") && l.state.SkippedCount > 0 {
		l.t.Errorf("%d times were skipped: %v", l.state.SkippedCount, l.state.Skipped)
	}
	if wrong > 0 || len(l.state.Running)+len(l.state.Backlog) > 0 || l.state.Queued != nil {
		l.t.Errorf("%d of %d times are wrong; %d ran; %+v", wrong, len(l.expected), runs, l.spec)
	}
}
