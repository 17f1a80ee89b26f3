package main

import (
	"bytes"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/cmd/reprise/internal/flow"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// scheduleBackend keeps the last schedule that was created. A backfill would run three times a day.
type scheduleBackend struct {
	scheduling sync.Mutex // guards the fields below
	made       *schedule.Spec
	commands   []schedule.Command
}

func (b *scheduleBackend) change(name string, c schedule.Command) (schedule.Answer, error) {
	b.scheduling.Lock()
	defer b.scheduling.Unlock()
	b.commands = append(b.commands, c)
	switch {
	case name == "none":
		return schedule.Answer{}, api.ErrNotFound
	case c.Action == schedule.Create && name == "taken":
		return schedule.Answer{}, api.ErrExists
	case c.Spec != nil:
		b.made = c.Spec
	}
	return schedule.Answer{Instance: "nightly-1", Times: 3 * int64(c.To.Sub(c.From).Round(24*time.Hour)/(24*time.Hour))}, nil
}

func (b *scheduleBackend) schedule(r api.ScheduleName) (schedule.View, error) {
	name := r.Schedule
	b.scheduling.Lock()
	defer b.scheduling.Unlock()
	if name == "none" {
		return schedule.View{}, api.ErrNotFound
	}
	v := shownSchedule()
	if b.made != nil {
		v.Spec = *b.made
	}
	switch name {
	case "new":
		v.Created, v.Started = v.Next[0], 0
	case "paused":
		v.Status, v.Waiting = schedule.Paused, 1
	case "warned":
		v.Warnings = (&schedule.State{Spec: schedule.Spec{Cron: "0 0 4 1-7 * 0"}}).View(v.Next[0]).Warnings
	case "stuck":
		v.Skipped[0].Time = v.Next[0]
	}
	return v, nil
}

func (b *scheduleBackend) schedules(api.ScheduleListParams) (api.ScheduleList, error) {
	return api.ScheduleList{Schedules: []schedule.View{shownSchedule(), {Spec: schedule.Spec{Name: "weekly"}, Warnings: []string{"its days have changed"}}}}, nil
}

// last returns the last command that changed something.
func (b *scheduleBackend) last() schedule.Command {
	b.scheduling.Lock()
	defer b.scheduling.Unlock()
	return b.commands[len(b.commands)-1]
}

// shownSchedule is a schedule with some trouble.
func shownSchedule() schedule.View {
	at := func(day, hour, minute, second int) time.Time {
		return time.Date(2026, 12, day, hour, minute, second, 0, time.UTC)
	}
	return schedule.View{
		Spec: schedule.Spec{
			Name: "nightly", Description: "sales report for the accountants", Cron: "0 2 * * *", Zone: "Europe/Berlin",
			Target: schedule.Target{Orchestration: "report", Input: history.Payload(`{"region":"eu"}`)}, TooLate: schedule.Duration(4 * time.Hour),
		},
		Status: schedule.Active, Started: 312, Failed: 1, SkippedCount: 3,
		Next: []time.Time{at(22, 1, 0, 0), at(23, 1, 0, 0)},
		Running: []schedule.Run{
			{Time: at(21, 1, 0, 0), Instance: "nightly-20261221T010000Z-k3jd8f2a", Began: at(21, 1, 0, 0), Status: "Running"},
		},
		Recent: []schedule.Run{
			{Time: at(20, 9, 30, 12), Instance: "nightly-20261220T093012Z-p9x2m4qa", Cause: schedule.Triggered, Began: at(20, 9, 30, 12), Ended: at(20, 9, 34, 24), Status: "Completed"},
			{Time: at(20, 1, 0, 0), Instance: "nightly-20261220T010000Z-a8sd7f6g", Began: at(20, 3, 12, 0), Ended: at(20, 3, 12, 3), Status: "Failed", Failure: "no connection to the warehouse"},
		},
		Skipped: []schedule.SkippedTime{
			{Time: at(19, 1, 0, 0), Reason: "the run before had not ended"},
			{Time: at(17, 1, 0, 0), Count: 2, Reason: "it was paused"},
		},
	}
}

// What people see in the morning.
func TestShowSchedule(t *testing.T) {
	const want = `
Schedule  nightly: sales report for the accountants
Status    active
Runs      report {"region":"eu"}
When      0 2 * * * (Europe/Berlin)
Overlap   the new run is skipped
Missed    the latest one runs, at most 4h late
So far    312 runs, 1 failed; 3 times skipped

NEXT                      YOUR TIME                 IN
Tue 2026-12-22 02:00 CET  Tue 2026-12-22 10:00 JST  17h58m
Wed 2026-12-23 02:00 CET  Wed 2026-12-23 10:00 JST  1d18h

LAST RUNS                    RESULT     TOOK         ID                                 NOTE
Mon 2026-12-21 02:00 CET     Running    6h2m so far  nightly-20261221T010000Z-k3jd8f2a  -
Sun 2026-12-20 10:30:12 CET  Completed  4m12s        nightly-20261220T093012Z-p9x2m4qa  triggered
Sun 2026-12-20 02:00 CET     Failed     3s           nightly-20261220T010000Z-a8sd7f6g  started 2h12m late; no connection to the warehouse
All runs: reprise list --parent @reprise.schedule@nightly

SKIPPED                   WHY
Sat 2026-12-19 02:00 CET  the run before had not ended
Thu 2026-12-17 02:00 CET  2 times up to then: it was paused
`
	tokyo, err := time.LoadLocation("Asia/Tokyo")
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	p := &cli.Program{Stdout: &out}
	if err := flow.PrintSchedule(p, shownSchedule(), time.Date(2026, 12, 21, 7, 2, 0, 0, time.UTC), tokyo); err != nil {
		t.Fatal(err)
	}
	if got := "\n" + out.String(); got != want {
		t.Errorf("shown:%s\nwant:%s", got, want)
	}
}

func TestScheduleCommands(t *testing.T) {
	serve(t)
	create := func(flags string) string { return "schedule|create|nightly|--start|report|" + flags }
	for _, c := range []struct {
		args string // separated by |
		code int
		want string // a part of what it prints
	}{
		{create("--cron|0 2 * * *"), cli.ExitOK, "2026-12-22 01:00 UTC"},
		{create("--every|15m|--overlap|queue|--missed|all|--too-late|4h|--jitter|5m|--runs|3|-o|json"), cli.ExitOK, `"overlap": "queue"`},
		{create("--cron|0 2 * * *|--input|[1]|-o|json"), cli.ExitOK, `"input": [ 1 ]`},
		{create("--cron|0 2 * * *"), cli.ExitOK, `no node or worker has code for orchestration "report"; runs wait until`},
		{"schedule|create|taken|--start|report|--every|1h", cli.ExitRefused, "add --replace to change it"},
		{"schedule|create|taken|--start|report|--every|1h|--replace", cli.ExitOK, "NEXT"},
		{"schedule|create|close|--cron|0 8 1W * *|--signal|@Books@eu|--operation|close|-o|json", cli.ExitOK, `"entity": "@books@eu"`},

		// A mistake gets an example that works.
		{"schedule|create|nightly|--cron|0|2|*|*|*|--start|report", cli.ExitUsage, `put the cron expression in quotes: --cron '0 2 * * *'`},
		{"schedule|create", cli.ExitUsage, "want a name for the schedule, such as nightly"},
		{create(""), cli.ExitUsage, "want the name of one schedule"},
		{"schedule|create|nightly|--start|report", cli.ExitUsage, "--cron '0 2 * * *' is each night at 2"},
		{create("--cron|0 2 * * *|--every|1h"), cli.ExitUsage, "do not go together"},
		{create("--cron|0 2 * *"), cli.ExitUsage, "0 2 * * *"},
		{create("--every|often"), cli.ExitUsage, "1h30m"},
		{create("--cron|0 2 * * *|--zone|Berlin"), cli.ExitUsage, "Europe/Berlin"},
		{create("--every|1h|--overlap|wait"), cli.ExitUsage, `--overlap: "wait" is not a choice; use one of skip, queue`},
		{create("--every|1h|--missed|some"), cli.ExitUsage, `--missed: "some" is not a choice; use one of latest`},
		{create("--every|1h|--from|soon"), cli.ExitUsage, "use a day such as 2026-12-24"},
		{create("--every|1h|--input-template|{{.Tim}}"), cli.ExitUsage, "{{"},
		{"schedule|create|nightly|--every|1h", cli.ExitUsage, "--start report, or --signal @books@eu --operation close"},
		{"schedule|create|nightly|--every|1h|--signal|@books@eu", cli.ExitUsage, "--signal @books@eu --operation close"},

		{"schedule|list", cli.ExitOK, "nightly active 0 2 * * * report Tue 2026-12-22 02:00 CET Mon 2026-12-21 02:00 CET Running weekly"},
		{"schedule|list|-o|json", cli.ExitOK, `"schedules": [ {`},
		{"schedule|show|none", cli.ExitNotFound, "none"},
		{"schedule|show", cli.ExitUsage, "want the name of one schedule"},
		{"schedule|pause|nightly|--reason|stocktaking", cli.ExitOK, ""},
		{"schedule|resume|nightly", cli.ExitOK, ""},
		{"schedule|reset|nightly", cli.ExitOK, ""},
		{"schedule|trigger|nightly", cli.ExitOK, "nightly-1"},
		{"schedule|trigger|nightly|-o|json", cli.ExitOK, `{ "instanceId": "nightly-1" }`},
		{"schedule|show|paused", cli.ExitOK, "; 1 time still to run"},
		{"schedule|update|nightly|--every|1h", cli.ExitUsage, `"create --replace" changes it`},
		{"schedule|delete|none", cli.ExitNotFound, "none"},
	} {
		got := try(t, "", strings.Split(c.args, "|")...)
		text := strings.Join(strings.Fields(got.stdout+got.stderr), " ")
		if got.code != c.code || !strings.Contains(text, c.want) {
			t.Errorf("%s: exit code %d, %s\nwant %d, %s", c.args, got.code, text, c.code, c.want)
		}
	}
}

// Each note appears for one command, and not for a similar one.
func TestScheduleNotes(t *testing.T) {
	serve(t)
	const create = "create new --start report --every 24h "
	for _, c := range []struct{ note, with, without string }{
		{"no node or worker has code", "show nightly", "create new --every 1h --signal @books@eu --operation close"},
		{`in Azure Functions and Spring`, "show warned", "show nightly"},
		{`write "0 0 4 * * sun#1"`, "create warned --start report --every 1h", create},
		{"warnings about the times of weekly;", "list", "show nightly"},
		{"counts in UTC", "create new --start report --every 12h --zone Europe/Berlin", create + "--zone Europe/Berlin"},
		{"use --input-template", create + `--input "{{.Time}}"`, create + `--input-template "{{.Time}}"`},
		{"backfill new 2026-12-01T00:00:00Z", create + "--from 2026-12-01", "create new --start report --every 1h"},
		{"past times", create + "--from 2026-12-01", create + "--from 2027-12-01"},
		{"reprise status nightly-20261221T010000Z-k3jd8f2a", "show stuck", "show nightly"},
		{"is paused", "backfill paused 2026-12-01 2026-12-02", "backfill nightly 2026-12-01 2026-12-02"},
		{"--again", "backfill nightly 2026-12-01 2026-12-01T03:00", "backfill nightly 2026-12-01 2026-12-02"},
	} {
		for _, args := range []string{c.with, c.without} {
			got := try(t, "", strings.Fields("schedule "+args)...)
			if want := args == c.with; got.code != cli.ExitOK || strings.Contains(got.stderr, c.note) != want {
				t.Errorf("%s: exit code %d, %s\nwant the note %q: %v", args, got.code, got.stderr, c.note, want)
			}
		}
	}
}

// A day in a flag is a day in the zone of the schedule, and as an end it counts as a whole.
func TestDaysOfSchedule(t *testing.T) {
	b := serve(t)
	midnight := time.Date(2026, 11, 30, 23, 0, 0, 0, time.UTC) // in Berlin
	if got := try(t, "", "schedule", "create", "nightly", "--start", "report", "--cron", "0 2 * * *", "--zone", "Europe/Berlin", "--from", "2026-12-01", "--until", "2026-12-02"); got.code != cli.ExitOK {
		t.Fatal(got.stderr)
	}
	if s := b.last().Spec; !s.From.Equal(midnight) || !s.Until.Equal(midnight.AddDate(0, 0, 2)) {
		t.Errorf("from %v until %v", s.From, s.Until)
	}
	for _, c := range []struct {
		args string
		code int
		want string
		runs bool
	}{
		{"2026-12-01 2026-12-07 --dry-run", cli.ExitOK, "times 21", false},
		{"2026-12-01 2026-12-07 --again", cli.ExitRefused, "add --yes", false},
		{"2026-12-01 2026-12-07 --again --yes", cli.ExitOK, "21 times to run from Tue 2026-12-01 00:00 CET to Mon 2026-12-07 23:59:59 CET", true},
		{"2026-01-01 2026-12-07", cli.ExitRefused, "add --yes", false},
		{"2026-01-01 2026-12-07 --yes", cli.ExitOK, "times 1023", true},
		{"2026-12-07 2026-12-01", cli.ExitUsage, "ends before it begins", false},
		{"5d 2d --dry-run", cli.ExitOK, "times 9", false},
		{"yesterday", cli.ExitUsage, "nor an age like", false},
	} {
		got := try(t, "", strings.Fields("schedule backfill nightly "+c.args)...)
		text := strings.Join(strings.Fields(got.stdout+got.stderr), " ")
		ran := b.last().Action == schedule.Backfill && !b.last().DryRun
		if got.code != c.code || !strings.Contains(text, c.want) || c.code == cli.ExitOK && ran != c.runs {
			t.Errorf("%s: exit code %d, ran: %v, %s\nwant %d, %v, %s", c.args, got.code, ran, text, c.code, c.runs, c.want)
		}
	}
}
