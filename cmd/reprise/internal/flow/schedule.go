package flow

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/flowview"
	"github.com/reprise-run/reprise/schedule"
)

// ScheduleCommand returns "reprise schedule".
func ScheduleCommand(p *cli.Program) *cobra.Command {
	return commandGroup("schedule", "Start orchestrations and signal entities on time", "create --replace",
		scheduleCreateCommand(p), scheduleListCommand(p), scheduleShowCommand(p), schedulePauseCommand(p), scheduleResumeCommand(p),
		scheduleTriggerCommand(p), scheduleBackfillCommand(p), scheduleResetCommand(p), scheduleDeleteCommand(p),
	)
}

func scheduleListCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{Use: "list", Short: "List the schedules of a task hub", Args: cli.NoArguments}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		all := []schedule.View{}
		for v, err := range c.Schedules().List(ctx) {
			if err != nil {
				return err
			}
			all = append(all, v)
		}
		if t.Output == "json" {
			return p.PrintJSON(struct {
				Schedules []schedule.View `json:"schedules"`
			}{all})
		}
		if len(all) == 0 {
			p.Note("task hub %q has no schedules; \"reprise help schedule create\" shows how to create one", t.Hub)
			return nil
		}
		if err := printSchedules(p, all); err != nil {
			return err
		}
		noteWarned(p, c, all)
		return nil
	})
	return cmd
}

// noteWarned names the schedules that have warnings.
func noteWarned(p *cli.Program, c *client.Client, all []schedule.View) {
	var names []string
	for _, v := range all {
		if len(v.Warnings) > 0 {
			names = append(names, v.Spec.Name)
		}
	}
	if len(names) > 0 {
		p.Note(`there are warnings about the times of %s; see for example "%s"`, strings.Join(names, ", "), p.Hint(c, "schedule show", names[0]))
	}
}

func scheduleShowCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "show NAME",
		Short: "Show when a schedule runs next, its last runs, and why it did not run",
		Args:  oneSchedule,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		v, err := c.Schedules().Get(ctx, args[0])
		if err != nil {
			return withMeant(ctx, err, args[0], func(ctx context.Context) (all []string, _ error) {
				for v, err := range c.Schedules().List(ctx) {
					if err != nil {
						return nil, err
					}
					all = append(all, v.Spec.Name)
				}
				return all, nil
			}, strings.Clone)
		}
		if t.Output == "json" {
			return p.PrintJSON(v)
		}
		if err := PrintSchedule(p, v, time.Now(), time.Local); err != nil {
			return err
		}
		noteObstacles(ctx, p, c, v)
		return nil
	})
	return cmd
}

// noteObstacles writes notes about what can keep an active schedule from running when its author expects it.
func noteObstacles(ctx context.Context, p *cli.Program, c *client.Client, v schedule.View) {
	for _, warning := range v.Warnings {
		p.Note("%s", warning)
	}
	if v.Declared.HeldByOperator() {
		p.Note(`deployments do not change this schedule; "%s" lets it follow its code again`, p.Hint(c, "schedule reset", v.Spec.Name))
	}
	noteClusterObstacles(ctx, p, c, v.Spec.Target.Orchestration)
	if v.Spec.Target.Orchestration == "" {
		return
	}
	if len(v.Running) > 0 && len(v.Skipped) > 0 && v.Skipped[0].Time.After(v.Running[0].Began) {
		p.Note(`a run has not ended, and later times were skipped; "%s" shows what it waits for`, p.Hint(c, "status", string(v.Running[0].Instance)))
	} else if len(v.Running) > 0 && v.Waiting > 0 && v.Spec.RunsInOrder() {
		p.Note(`other times wait for a run that has not ended; "%s" shows what it waits for`, p.Hint(c, "status", string(v.Running[0].Instance)))
	}
}

// noteClusterObstacles writes notes if the cluster runs no schedules, or lacks the orchestration. That may be empty.
func noteClusterObstacles(ctx context.Context, p *cli.Program, c *client.Client, orchestration string) {
	d, err := c.Cluster(ctx)
	switch {
	case err != nil:
		p.Note("could not check whether the cluster can run the schedule: %v", err)
		return
	case d.Frozen || d.Freezing:
		p.Note(`the cluster is frozen, so no schedule runs; "reprise cluster" says more`)
	case d.Paused:
		p.Note(`the cluster is paused after a restore, so runs wait; "reprise cluster" says more`)
	}
	if orchestration != "" {
		p.NoteUnboundIn(ctx, c, d, orchestration, "runs wait")
	}
}

func schedulePauseCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var reason string
	cmd := &cobra.Command{
		Use:   "pause NAME",
		Short: "Let a schedule start nothing until \"resume\"; what runs, runs on",
		Args:  oneSchedule,
	}
	t.Flags(cmd)
	cmd.Flags().StringVar(&reason, "reason", "", "why; \"reprise schedule show\" shows it")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		return c.Schedules().Pause(ctx, args[0], reason)
	})
	return cmd
}

func scheduleResumeCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "resume NAME",
		Short: "Let a paused schedule go on",
		Long: `Let a paused schedule go on. The times that passed during the pause are missed times. By default,
the latest of them runs at once; --missed of "reprise schedule create" changes that.`,
		Args: oneSchedule,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		return c.Schedules().Resume(ctx, args[0])
	})
	return cmd
}

func scheduleTriggerCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "trigger NAME",
		Short: "Run a schedule now, and print the ID of the orchestration",
		Long: `Run a schedule now, and print the ID of the orchestration. The next times stay as they are. If
the run before still runs, --overlap of the schedule says what happens.`,
		Example: `  reprise wait $(reprise schedule trigger nightly)`,
		Args:    oneSchedule,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		// A schedule that cannot be read may still take a trigger, which has its own error.
		if v, err := c.Schedules().Get(ctx, args[0]); err == nil && flowview.TriggerOverlaps(v) != "" {
			p.Note("%s", flowview.TriggerOverlaps(v))
		}
		id, err := c.Schedules().Trigger(ctx, args[0])
		if err != nil {
			return err
		}
		if id == "" {
			p.Note("no orchestration has started: an entity got a signal, or the run waits for the one before; see \"%s\"", p.Hint(c, "schedule show", args[0]))
		}
		if t.Output == "json" {
			return p.PrintJSON(struct {
				InstanceID string `json:"instanceId,omitempty"`
			}{string(id)})
		}
		if id != "" {
			err = p.PrintID(id)
		}
		return err
	})
	return cmd
}

// maxUnconfirmedTimes is how many times a backfill runs without --yes.
const maxUnconfirmedTimes = 100

func scheduleBackfillCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var again, dryRun bool
	var consent cli.Confirmation
	cmd := &cobra.Command{
		Use:   "backfill NAME FROM [TO]",
		Short: "Run a schedule for past times that have not run",
		Long: `Run a schedule for the times from FROM to TO that have not run, one after the other. Without
TO, up to now. It asks before more than 100 times, and with --again; a script needs --yes.

A time is a day (2026-12-24), which belongs to the range as a whole, a day and a time in the zone of
the schedule (2026-12-24T08:00), a time in any zone (2026-12-24T08:00:00Z), or an age (5d).`,
		Example: `  reprise schedule backfill nightly 2026-12-01 2026-12-07     the first week of December
  reprise schedule backfill nightly 2026-12-24 --dry-run      how many have not run since Christmas Eve?`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 && len(args) != 3 {
				return fmt.Errorf("want the name of a schedule and a range, such as: nightly 2026-12-01 2026-12-07; got %q", args)
			}
			return nil
		},
	}
	t.Flags(cmd)
	cmd.Flags().BoolVar(&again, "again", false, "also run times that have run before")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only say how many times would run")
	consent.Flag(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		name := args[0]
		v, err := c.Schedules().Get(ctx, name)
		if err != nil {
			return err
		}
		zone := flowview.ZoneOf(v.Spec)
		last := "0" // the age of now
		if len(args) > 2 {
			last = args[2]
		}
		from, to, err := flowview.BackfillRange(v.Spec, args[1], last, time.Now())
		if err != nil {
			return cli.Usage("%w", err)
		}
		var options []client.BackfillOption
		if again {
			options = append(options, client.RunAgain())
		}
		times, err := c.Schedules().Backfill(ctx, name, from, to, append(options, client.OnlyCount())...)
		if err != nil {
			return err
		}
		p.Note("%s from %s to %s", timesText(times), momentIn(from, zone), momentIn(to, zone))
		if !dryRun && (times > maxUnconfirmedTimes || times > 0 && again) {
			if err := consent.Ask(ctx, p, "run schedule %q for these times", name); err != nil {
				return err
			}
		}
		if times > 0 && !dryRun {
			times, err = c.Schedules().Backfill(ctx, name, from, to, options...)
		}
		if err != nil {
			return err
		}
		switch {
		case times == 0 && !again:
			p.Note("times that have run are left out, even if they failed; --again runs them too")
		case times > 0 && v.BackfillDelay() != "":
			p.Note("%s: %s", v.BackfillDelay(), p.Hint(c, "schedule resume", name))
		}
		return p.PrintCounts(t.Output, map[string]int64{"times": times})
	})
	return cmd
}

// timesText is how many times a backfill runs.
func timesText(n int64) string {
	switch n {
	case 0:
		return "there is no time to run"
	case 1:
		return "1 time to run"
	}
	return fmt.Sprintf("%d times to run", n)
}

func scheduleResetCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "reset NAME",
		Short: "Let a schedule follow the code that declares it again",
		Long: `Let a schedule follow the code that declares it again. It loses the settings that "create --replace"
gave it, as soon as a program that declares it looks. That usually takes up to 30 seconds. A pause stays.`,
		Args: oneSchedule,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		return c.Schedules().Reset(ctx, args[0])
	})
	return cmd
}

func scheduleDeleteCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{Use: "delete NAME", Short: "Delete a schedule; what runs, runs on", Args: oneSchedule}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		return c.Schedules().Delete(ctx, args[0])
	})
	return cmd
}

func oneSchedule(_ *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return fmt.Errorf("want the name of one schedule, got %q; \"reprise schedule list\" lists them", args)
	}
	return nil
}
