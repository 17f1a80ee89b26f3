package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// places are zones where clocks behave in different ways, and years in which they do.
var places = []struct {
	name string
	year int
}{
	{"UTC", 2027},
	{"Asia/Kolkata", 2027},     // no summer time; 30 minutes apart from whole hours
	{"Europe/Berlin", 2026},    // 02:00 to 03:00 and back
	{"America/New_York", 2028}, // a leap year
	{"Australia/Lord_Howe", 2026},
	{"America/Santiago", 2026},  // midnight does not exist, or 23:00 comes twice
	{"Asia/Beirut", 2027},       // the same in March
	{"America/Havana", 2026},    // midnight comes twice
	{"Africa/Casablanca", 2026}, // winter time only in Ramadan
	{"Europe/Berlin", 2040},     // beyond the table of changes; package time follows a rule
	{"America/Santiago", 2040},
	{"Pacific/Apia", 2011}, // 30 December did not exist
}

// TestNextIsWhatClocksShow compares random schedules with the naive reference, for a year in each zone.
func TestNextIsWhatClocksShow(t *testing.T) {
	for i, zone := range places {
		t.Run(fmt.Sprint(zone.name, zone.year), func(t *testing.T) {
			random := rand.New(rand.NewPCG(13, uint64(i)))
			from := time.Date(zone.year, 1, 1, 0, 0, 0, 0, time.UTC)
			shown := watchClock(mustZone(t, zone.name), from, from.AddDate(1, 0, 0), time.Minute)
			for range dose.Of(2, 25) {
				compare(t, random, randomExpression(random, false), zone.name, shown)
			}
		})
	}
}

// TestSecondsAroundChanges is the same with seconds, for the hours around each change of the clocks.
func TestSecondsAroundChanges(t *testing.T) {
	for i, zone := range places {
		t.Run(fmt.Sprint(zone.name, zone.year), func(t *testing.T) {
			random := rand.New(rand.NewPCG(14, uint64(i)))
			location := mustZone(t, zone.name)
			ahead := func(at time.Time) int { _, seconds := at.In(location).Zone(); return seconds }
			begin := time.Date(zone.year, 1, 1, 0, 0, 0, 0, time.UTC)
			for at := begin; at.Year() == zone.year; at = at.Add(time.Hour) {
				if ahead(at) == ahead(at.Add(time.Hour)) {
					continue
				}
				shown := watchClock(location, at.Add(-2*time.Hour), at.Add(3*time.Hour), time.Second)
				for range 20 {
					compare(t, random, randomExpression(random, true), zone.name, shown)
				}
			}
		})
	}
}

// compare checks all times of an expression while somebody watches the clock.
func compare(t *testing.T, random *rand.Rand, e expression, zone string, shown []tick) {
	t.Helper()
	c, err := NewCalendar(&Spec{Cron: e.text, Zone: zone})
	if err != nil {
		t.Fatal(err)
	}
	begin, end := time.Unix(shown[0].at, 0).Add(-1), time.Unix(shown[len(shown)-1].at, 0)
	want := e.times(shown)
	check := func(after time.Time) {
		t.Helper()
		next := c.Next(after)
		i := sort.Search(len(want), func(i int) bool { return want[i].After(after) })
		switch {
		case i < len(want) && !next.Equal(want[i]):
			t.Fatalf("%q in %s: after %v comes %v, want %v", e.text, zone, after.In(c.Zone()), next.In(c.Zone()), want[i].In(c.Zone()))
		case i == len(want) && !next.IsZero() && !next.After(end):
			t.Fatalf("%q in %s: after %v comes %v, want none before %v", e.text, zone, after.In(c.Zone()), next.In(c.Zone()), end)
		}
	}
	check(begin)
	for _, at := range want {
		check(at)
	}
	for range 100 { // Next must not depend on where it begins
		check(begin.Add(time.Duration(random.Int64N(int64(end.Sub(begin))))))
	}
}

func TestSharedCalendar(t *testing.T) {
	c, err := NewCalendar(&Spec{Cron: "0 2 1,L * *", Zone: "Europe/Berlin"})
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	for month := time.January; month <= time.December; month++ {
		all.Go(func() {
			for range 100 {
				at := time.Date(2026, month, 1, 12, 0, 0, 0, time.UTC)
				last := time.Date(2026, month+1, 0, 2, 0, 0, 0, c.Zone())
				if got := c.Next(at); !got.Equal(last) {
					t.Errorf("after %v comes %v, want %v", at, got, last)
					return
				}
			}
		})
	}
	all.Wait()
}

// TestLastDayOfLeapYear fails if Next trusts the end of [time.Time.ZoneBounds].
func TestLastDayOfLeapYear(t *testing.T) {
	for _, test := range []struct{ cron, want string }{{"0 12 * * *", "2040-12-31T11:00:00Z"}, {"0 * 1 1 *", "2040-12-31T23:00:00Z"}} {
		c, err := NewCalendar(&Spec{Cron: test.cron, Zone: "Europe/Berlin"})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Next(time.Date(2040, 12, 31, 3, 0, 0, 0, time.UTC)).Format(time.RFC3339); got != test.want {
			t.Errorf("%s: %s, want %s", test.cron, got, test.want)
		}
	}
}

func TestBounds(t *testing.T) {
	day := func(d, hour int) time.Time { return time.Date(2026, 5, d, hour, 0, 0, 0, time.UTC) }
	for _, s := range []Spec{
		{Cron: "0 12 * * *", From: day(3, 12), Until: day(5, 12)},
		{Every: Duration(24 * time.Hour), From: day(3, 1), Until: day(5, 1)},
	} {
		c, err := NewCalendar(&s)
		if err != nil {
			t.Fatal(err)
		}
		var got []time.Time
		for at := c.Next(time.Time{}); !at.IsZero(); at = c.Next(at) {
			got = append(got, at)
		}
		want := []time.Time{day(3, 12), day(4, 12)}
		if s.Every > 0 {
			want = []time.Time{day(3, 1), day(4, 1)}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%+v: %v, want %v", s, got, want)
		}
	}
}

func TestIntervals(t *testing.T) {
	at := time.Date(2026, 5, 3, 10, 7, 30, 5, time.UTC)
	for _, test := range []struct {
		every time.Duration
		want  string
	}{
		{time.Second, "2026-05-03T10:07:31Z"},
		{15 * time.Minute, "2026-05-03T10:15:00Z"},
		{24 * time.Hour, "2026-05-03T22:00:00Z"},
		{7 * 24 * time.Hour, "2026-05-06T22:00:00Z"}, // 1970-01-01 was a Thursday
	} {
		c, err := NewCalendar(&Spec{Every: Duration(test.every), Zone: "Europe/Berlin"})
		if err != nil {
			t.Fatal(err)
		}
		next := c.Next(at)
		if got := next.Format(time.RFC3339); got != test.want {
			t.Errorf("every %v: %s, want %s", test.every, got, test.want)
		}
		if then := c.Next(next); then.Sub(next) != test.every {
			t.Errorf("every %v: %v after %v", test.every, then, next)
		}
	}
}

func TestDelay(t *testing.T) {
	s := Spec{Name: "a", Cron: "0,1 * * * *", Jitter: Duration(10 * time.Minute)}
	a, _ := NewCalendar(&s)
	again, _ := NewCalendar(&s)
	s.Name = "b"
	b, err := NewCalendar(&s)
	if err != nil {
		t.Fatal(err)
	}
	var longest time.Duration
	same := 0
	at := time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC)
	for range 1000 {
		next := a.Next(at)
		d := a.Delay(at)
		if d < 0 || d >= time.Duration(s.Jitter) || d%time.Second != 0 || !at.Add(d).Before(next) {
			t.Fatalf("delay %v at %v; the next time is %v", d, at, next)
		}
		if again.Delay(at) != d {
			t.Fatalf("two delays at %v", at)
		}
		if b.Delay(at) == d {
			same++
		}
		longest = max(longest, d)
		at = next
	}
	if same > 30 || longest < 9*time.Minute {
		t.Errorf("%d of 1000 delays are the same for two schedules; the longest is %v", same, longest)
	}
}

func BenchmarkNext(b *testing.B) {
	at := time.Date(2026, 5, 3, 10, 7, 30, 5, time.UTC)
	for _, s := range []Spec{
		{Every: Duration(time.Minute)},
		{Cron: "* * * * *", Zone: "Europe/Berlin"},
		{Cron: "0 2 * * mon-fri", Zone: "Europe/Berlin"},
		{Cron: "0 8 1W * *", Zone: "Europe/Berlin"},
		{Cron: "0 0 29 2 *", Zone: "Europe/Berlin"},
	} {
		b.Run(s.Cron+s.Every.String(), func(b *testing.B) {
			c, err := NewCalendar(&s)
			if err != nil {
				b.Fatal(err)
			}
			b.ReportAllocs()
			for b.Loop() {
				c.Next(at)
			}
		})
	}
}

func BenchmarkNewCalendar(b *testing.B) {
	s := Spec{Cron: "0 2 * * mon-fri", Zone: "Europe/Berlin"}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := NewCalendar(&s); err != nil {
			b.Fatal(err)
		}
	}
}

func mustZone(t *testing.T, name string) *time.Location {
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}
