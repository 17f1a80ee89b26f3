package flow

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/flowview"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/internal/shell"
	"github.com/reprise-run/reprise/schedule"
)

func scheduleCreateCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var f scheduleFlags
	var replace bool
	var queue cli.QueueFlags
	cmd := &cobra.Command{
		Use:   "create NAME (--cron EXPRESSION | --every TIME) (--start ORCHESTRATION | --signal ENTITY --operation NAME)",
		Short: "Create a schedule, and print when it runs next",
		Long: `Create a schedule, and print when it runs next. Put a cron expression in quotes.

  ┌───────── minute (0–59)
  │ ┌─────── hour (0–23)
  │ │ ┌───── day of the month (1–31; L: the last one; 1W: the first working day)
  │ │ │ ┌─── month (1–12, jan–dec)
  │ │ │ │ ┌─ day of the week (0–7, sun–sat; 5L: the last Friday; mon#1: the first Monday)
  0 2 * * *    each night at 2. With six fields, the first one is the second.

--overlap says what happens when the run before has not ended:
  skip     the time is skipped
  queue    it runs when the one before has ended; only one can wait
  allow    both run
  cancel   the run before is canceled, and the new one starts when that has ended

--missed says what happens to times that passed during an outage or a pause:
  latest   only the latest of them runs
  all      all run, one after the other
  none     none runs

If --input-template names the time, then by default every time runs, in order; only of a pause, just
the latest runs. For other schedules, the defaults are skip and latest.`,
		Example: `  reprise schedule create nightly --cron '0 2 * * *' --zone Europe/Berlin --start report
  reprise schedule create poll --every 15m --start orders.poll --input '{"shop":"eu"}'
  reprise schedule create close --cron '0 8 1W * *' --signal @books@eu --operation close`,
		Args: func(_ *cobra.Command, args []string) error {
			switch {
			case len(args) > 1:
				return fmt.Errorf("want the name of one schedule, got %d arguments; put the cron expression in quotes: --cron '0 2 * * *'", len(args))
			case len(args) == 0 || args[0] == "":
				return errors.New("want a name for the schedule, such as nightly")
			}
			return nil
		},
	}
	t.Flags(cmd)
	f.flags(cmd)
	queue.Flags(cmd.Flags())
	f.input = p.InputFlag(cmd, "input", "input of each run")
	cmd.Flags().BoolVar(&replace, "replace", false, "replace the whole schedule if it exists; settings that you leave out get their defaults")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		spec, err := f.spec(args[0])
		if err == nil {
			err = queue.AddTo(&spec, cmd.Flags())
		}
		if err != nil {
			return err
		}
		create := c.Schedules().Create
		if replace {
			create = c.Schedules().Replace
		}
		if err := create(ctx, spec); errors.Is(err, client.ErrExists) {
			return fmt.Errorf("%w; add --replace to change it", err)
		} else if err != nil {
			return err
		}
		v, err := c.Schedules().Get(ctx, spec.Name)
		if err != nil {
			return err
		}
		noteObstacles(ctx, p, c, v)
		noteSurprises(p, c, v)
		if v.Status == schedule.Paused {
			p.Note("the schedule is still paused%s; \"%s\" lets it go on", cli.Because(v.Reason), p.Hint(c, "schedule resume", spec.Name))
		}
		if t.Output == "json" {
			return p.PrintJSON(v)
		}
		return printNext(p, v, time.Now(), time.Local)
	})
	return cmd
}

// noteSurprises writes notes about valid settings that may not do what the user expects.
func noteSurprises(p *cli.Program, c *client.Client, v schedule.View) {
	s := v.Spec
	if every := time.Duration(s.Every); every > time.Hour && every%(24*time.Hour) != 0 && flowview.ZoneOf(s) != time.UTC {
		p.Note("--every counts in UTC unless it is whole days; for fixed local times, use --cron")
	}
	if bytes.Contains(s.Target.Input, []byte("{{")) && bytes.Contains(s.Target.Input, []byte(".Time")) {
		p.Note("each run gets --input as it is; to fill in the time, use --input-template")
	}
	if !s.From.IsZero() && s.From.Before(v.Created) && v.Started == 0 {
		p.Note(`past times do not run by themselves; "%s" runs them`, p.Hint(c, "schedule backfill", s.Name, s.From.Format(time.RFC3339)))
	}
}

// scheduleFlags describe a schedule.
type scheduleFlags struct {
	schedule.Spec
	input               func() (history.Payload, error)
	entity, from, until string
	overlap, missed     string
	tags                []string
}

func (s *scheduleFlags) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	span := func(d *schedule.Duration, name, usage string) {
		f.Var(d, name, usage)
		f.Lookup(name).DefValue = "" // not 0s
	}
	f.StringVar(&s.Cron, "cron", "", "run at the times of this `expression`, in quotes")
	span(&s.Every, "every", "run at this `interval`, such as 15m for each quarter of an hour")
	f.StringVar(&s.Zone, "zone", "", "time `zone` of the times, such as Europe/Berlin (default UTC)")
	f.StringVar(&s.Target.Orchestration, "start", "", "start this `orchestration`")
	f.StringVar(&s.Target.Version, "version", "", "version of the orchestration")
	f.StringVar(&s.entity, "signal", "", "signal this `entity`, such as @books@eu")
	f.StringVar(&s.Target.Operation, "operation", "", "which `operation` of the entity")
	f.StringVar(&s.Target.Template, "input-template", "", "make the input from the scheduled time, such as '{\"day\": \"{{.Time.Format \"2006-01-02\"}}\"}'")
	f.StringVar(&s.overlap, "overlap", "", "if the run before has not ended: `skip|queue|allow|cancel`")
	f.StringVar(&s.missed, "missed", "", "which times run after an outage or a pause: `latest|all|none`")
	span(&s.TooLate, "too-late", "a missed time does not run if it is older than this `time` (default any age)")
	span(&s.Jitter, "jitter", "start up to so much `time` later, differently each time")
	f.StringVar(&s.from, "from", "", "first `time`, from which --every counts, such as 2026-12-24 or 2026-12-24T08:00")
	f.StringVar(&s.until, "until", "", "end of the schedule, as a `time`; a day counts as a whole")
	f.Int64Var(&s.Runs, "runs", 0, "end the schedule after `N` runs in total, without triggers and backfills")
	f.StringVar(&s.Description, "description", "", "what it is for")
	f.StringArrayVar(&s.tags, "tag", nil, "`NAME=VALUE` of a tag, also of the orchestrations; can be repeated")
}

// spec returns the schedule that the flags describe.
func (s *scheduleFlags) spec(name string) (spec schedule.Spec, err error) {
	spec = s.Spec
	spec.Name = name
	switch {
	case spec.Cron == "" && spec.Every == 0:
		return spec, cli.Usage("say when it runs: --cron '0 2 * * *' is each night at 2, --every 15m each quarter of an hour")
	case spec.Cron != "" && spec.Every != 0:
		return spec, cli.Usage("--cron and --every do not go together; for a quarter of an hour on weekdays, use --cron '*/15 * * * mon-fri'")
	case spec.Target.Orchestration == "" && s.entity == "":
		return spec, cli.Usage("say what runs: --start report, or --signal @books@eu --operation close")
	case spec.Target.Orchestration != "" && s.entity != "":
		return spec, cli.Usage("--start and --signal do not go together; create two schedules")
	case s.entity != "" && spec.Target.Operation == "":
		return spec, cli.Usage("--signal needs the name of an operation: --signal %s --operation close", shell.Quote(s.entity))
	}
	if s.entity != "" {
		spec.Target.Entity = cli.EntityID(s.entity)
	}
	if spec.Target.Input, err = s.input(); err != nil {
		return spec, err
	}
	if len(s.tags) > 0 {
		if spec.Tags, err = cli.TagsOf(s.tags); err != nil {
			return spec, err
		}
	}
	if spec.Overlap, err = schedule.ParseOverlap(s.overlap); err != nil {
		return spec, cli.Usage("--%w", err)
	}
	if spec.Missed, err = schedule.ParseMissed(s.missed); err != nil {
		return spec, cli.Usage("--%w", err)
	}
	zone := flowview.ZoneOf(spec) // Validate complains about an unknown one
	if s.from != "" {
		if spec.From, _, err = timeIn("--from", s.from, zone); err != nil {
			return spec, err
		}
	}
	if s.until != "" {
		until, day, err := timeIn("--until", s.until, zone)
		if err != nil {
			return spec, err
		}
		if day {
			until = flowview.DayAfter(until)
		}
		spec.Until = history.Bound(until)
	}
	if err := spec.Validate(); err != nil {
		return spec, cli.Usage("%w", err)
	}
	return spec, nil
}

// timeIn is [flowview.TimeIn] for a flag.
func timeIn(flag, text string, zone *time.Location) (at time.Time, day bool, err error) {
	if at, err = flowview.TimeIn(text, zone); err != nil {
		return at, false, cli.Usage("%s: %w", flag, err)
	}
	return at, parse.IsDate(text), nil
}
