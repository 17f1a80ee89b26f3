package schedule

import (
	"testing"
	"time"
)

func TestInputThatNamesItsTime(t *testing.T) {
	outage := func(b *board) { b.env.Now = noon.Add(35 * time.Minute) }
	slow := func(*board) {}
	pause := func(b *board) {
		b.change(Command{Action: Pause})
		b.until("12:35")
		b.change(Command{Action: Resume})
	}
	const timed = `{{if true}}{{.Time.Unix}}{{end}}`
	for name, c := range map[string]struct {
		template       string
		missed         Missed
		overlap        Overlap
		trouble        func(*board)
		began, skipped string
	}{
		"an outage":           {timed, "", "", outage, "12:10 12:20 12:30", ""},
		"a slow run":          {timed, "", "", slow, "12:10 12:20 12:30", ""},
		"a pause":             {timed, "", "", pause, "12:30", "12:20x2"},
		"a pause, all":        {timed, RunAll, "", pause, "12:10 12:20 12:30", ""},
		"an outage, latest":   {timed, RunLatest, "", outage, "12:30", "12:20x2"},
		"an outage, none":     {timed, RunNone, "", outage, "", "12:30x3"},
		"an outage, skip":     {timed, "", Skip, outage, "12:10 12:20 12:30", ""},
		"a slow run, latest":  {timed, RunLatest, "", slow, "12:10 12:20 12:30", ""},
		"a slow run, skip":    {timed, "", Skip, slow, "12:10", "12:30x2"},
		"a slow run, queue":   {timed, "", Queue, slow, "12:10 12:20", "12:30"},
		"an outage, no time":  {`"{{.Name}}.Time"`, "", "", outage, "12:30", "12:20x2"},
		"a slow run, no time": {`"{{.Name}}.Time"`, "", "", slow, "12:10", "12:30x2"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBoard(t, func(s *Spec) { s.Target.Template, s.Missed, s.Overlap = c.template, c.missed, c.overlap })
			c.trouble(b)
			b.until("12:35")
			for len(b.s.Running) == 1 {
				b.end(completed)
			}
			b.want(c.began, c.skipped)
		})
	}
}

func TestTimesWaitBehindThoseOfAnOutage(t *testing.T) {
	b := newBoard(t, func(s *Spec) { s.Target.Template = "{{.Time.Unix}}" })
	b.env.Now = noon.Add(25 * time.Minute)
	b.until("12:45")
	for len(b.s.Running) == 1 {
		b.end(completed)
	}
	b.want("12:10 12:20 12:30 12:40", "")

	explicit := b.spec
	if explicit.Overlap, explicit.Missed = Skip, RunLatest; explicit.Equal(b.spec) {
		t.Error("explicit policies count as the defaults")
	}
}
