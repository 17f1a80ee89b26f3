package schedule

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

const aDay = Duration(24 * time.Hour)

func wantTimes(t *testing.T, s *State, now time.Time, want string) {
	t.Helper()
	zone, err := loadZone(s.Spec.Zone)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, at := range s.View(now).Next[:3] {
		got = append(got, at.In(zone).Format("Mon Jan 2 15:04:05 MST"))
	}
	if got := strings.Join(got, ", "); got != want {
		t.Errorf("the next times are %s, want %s", got, want)
	}
}

func TestIntervalCountsFromItsFirstTime(t *testing.T) {
	for _, c := range []struct {
		every            Duration
		zone, from, want string
	}{
		{14 * aDay, "", "2026-08-14T09:00:00Z", "Fri Aug 14 09:00:00 UTC, Fri Aug 28 09:00:00 UTC, Fri Sep 11 09:00:00 UTC"},
		{14 * aDay, "", "1960-01-01T09:00:00Z", "Fri Jun 5 09:00:00 UTC, Fri Jun 19 09:00:00 UTC, Fri Jul 3 09:00:00 UTC"},
		{14 * aDay, "Europe/Berlin", "2026-10-16T09:00:00+02:00", "Fri Oct 16 09:00:00 CEST, Fri Oct 30 09:00:00 CET, Fri Nov 13 09:00:00 CET"},
		{aDay, "Asia/Tokyo", "", "Tue Jun 2 00:00:00 JST, Wed Jun 3 00:00:00 JST, Thu Jun 4 00:00:00 JST"},
		// The clocks skip 02:30, and repeat it.
		{aDay, "Europe/Berlin", "2027-03-27T02:30:00+01:00", "Sat Mar 27 02:30:00 CET, Sun Mar 28 03:00:00 CEST, Mon Mar 29 02:30:00 CEST"},
		{aDay, "Europe/Berlin", "2026-10-24T02:30:00+02:00", "Sat Oct 24 02:30:00 CEST, Sun Oct 25 02:30:00 CEST, Mon Oct 26 02:30:00 CET"},
		{aDay, "Europe/Berlin", "2026-10-25T02:30:00+01:00", "Sun Oct 25 02:30:00 CET, Mon Oct 26 02:30:00 CET, Tue Oct 27 02:30:00 CET"},
		{aDay / 2, "Europe/Berlin", "2026-10-24T09:00:00+02:00", "Sat Oct 24 09:00:00 CEST, Sat Oct 24 21:00:00 CEST, Sun Oct 25 08:00:00 CET"},
		{aDay / 96, "", "2026-06-01T12:07:00.5Z", "Mon Jun 1 12:07:01 UTC, Mon Jun 1 12:22:01 UTC, Mon Jun 1 12:37:01 UTC"},
		{aDay / 96, "", "", "Mon Jun 1 12:15:00 UTC, Mon Jun 1 12:30:00 UTC, Mon Jun 1 12:45:00 UTC"},
	} {
		from, _ := time.Parse(time.RFC3339, c.from) // zero if there is none
		b := newBoard(t, func(s *Spec) { s.Cron, s.Every, s.Zone, s.From = "", c.every, c.zone, from })
		var read State
		if stored, err := json.Marshal(b.s); err != nil || json.Unmarshal(stored, &read) != nil {
			t.Fatal(err)
		}
		wantTimes(t, &read, noon, c.want)
		if warnings := read.View(noon).Warnings; warnings != nil {
			t.Errorf("%+v: %q", c, warnings)
		}
	}
}

func TestStoredIntervalKeepsItsTimes(t *testing.T) {
	const stored = `{"spec": {"name": "n", "every": "336h", "zone": "Europe/Berlin", "from": "2026-08-14T07:00:00Z", "target": {"orchestration": "R"}},
		"created": "2026-06-01T12:00:00Z", "decided": "2026-06-01T12:00:00Z"}`
	const thursdays = "Thu Aug 27 02:00:00 CEST, Thu Sep 10 02:00:00 CEST, Thu Sep 24 02:00:00 CEST"
	b := &board{t: t, env: Env{Now: noon, Random: rand.New(rand.NewPCG(1, 1)), NewCalendar: NewCalendar}}
	if err := json.Unmarshal([]byte(stored), &b.s); err != nil {
		t.Fatal(err)
	}
	b.spec = b.s.View(noon).Spec
	b.spec.Description = "wages"
	b.change(Command{Action: Replace, Spec: &b.spec})
	wantTimes(t, &b.s, noon, thursdays)
	if warnings := b.s.View(noon).Warnings; len(warnings) != 1 || b.wake.At.Weekday() != time.Thursday {
		t.Errorf("it wakes at %v, with the warnings %q", b.wake.At, warnings)
	}
	b.spec.From = b.spec.From.AddDate(0, 0, 14)
	b.change(Command{Action: Replace, Spec: &b.spec})
	wantTimes(t, &b.s, noon, "Fri Aug 28 09:00:00 CEST, Fri Sep 11 09:00:00 CEST, Fri Sep 25 09:00:00 CEST")
}

// A node of the previous release may run the schedule next.
func TestIntervalDuringAnUpgrade(t *testing.T) {
	b := &board{t: t, env: Env{Now: noon, Random: rand.New(rand.NewPCG(1, 1)), NewCalendar: NewCalendar, OldForms: true}}
	b.spec = Spec{Name: "n", Every: aDay, Zone: "Asia/Tokyo", Target: Target{Orchestration: "R"}}
	b.change(Command{Action: Create, Spec: &b.spec})
	if warnings := b.s.View(noon).Warnings; b.s.Spec.Origin != nil || b.wake.At.Hour() != 0 || len(warnings) != 1 {
		t.Errorf("it has the origin %v, wakes at %v, and warns %q", b.s.Spec.Origin, b.wake.At, warnings)
	}
}
