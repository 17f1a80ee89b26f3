package flow

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/flowview"
)

var oneLimiter = oneNamed("limiter", history.ValidateLimiterName)

// LimiterCommand returns "reprise limiter".
func LimiterCommand(p *cli.Program) *cobra.Command {
	return commandGroup("limiter", "Show, change and hold the limiters that bound how often activities begin", "set",
		limiterListCommand(p), limiterShowCommand(p), limiterSetCommand(p),
		changesLimiter(p, &cobra.Command{Use: "reset NAME", Short: "Forget the rates that operators have set for a limiter, or for one key"},
			func(c *history.LimiterChange) error { c.Reset = true; return nil }),
		limiterHoldCommand(p),
		changesLimiter(p, &cobra.Command{Use: "open NAME", Short: "End all holds of a limiter, or that of one key; also those that activities asked for"},
			func(c *history.LimiterChange) error { c.Open = true; return nil }),
		limiterDeleteCommand(p),
	)
}

func limiterListCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{Use: "list", Short: "List the limiters of a task hub", Args: cobra.NoArgs}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		all, err := c.Limiters().List(ctx)
		switch {
		case err != nil:
			return err
		case t.Output == "json":
			return p.PrintJSON(map[string]any{"limiters": append([]history.LimiterState{}, all...)})
		case len(all) == 0:
			p.Note("task hub %q has no limiters; one appears when an activity uses it", t.Hub)
			return nil
		}
		rows, err := flowview.ListLimiters(ctx, all, c.Limiters().Get, client.ErrNotFound)
		if err != nil {
			return err
		}
		return printLimiters(p, rows)
	})
	return cmd
}

func limiterShowCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var page keyPage
	cmd := &cobra.Command{Use: "show NAME", Short: "Show the rates and holds of a limiter, and what its keys have used", Args: oneLimiter}
	t.Flags(cmd)
	page.flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		if err := page.check(cmd); err != nil {
			return err
		}
		key := givenKey(cmd)
		d, err := c.Limiters().Get(ctx, history.LimiterQuery{Limiter: args[0], Key: key, From: page.from, Max: page.limit})
		switch {
		case err != nil:
			return withMeant(ctx, err, args[0], c.Limiters().List, func(l history.LimiterState) string { return l.Name })
		case t.Output == "json":
			d.KeyStates = append([]history.LimiterKeyState{}, d.KeyStates...)
			return p.PrintJSON(d)
		}
		if err := cmp.Or(printLimiter(p, d, key), printLimiterKeys(p, d)); err != nil {
			return err
		}
		if d.Next != "" {
			p.Note(`there are more keys; see "%s"`, flowHint(p, c, "limiter show", d.Name, "--from="+d.Next))
		}
		return nil
	})
	return cmd
}

func limiterSetCommand(p *cli.Program) *cobra.Command {
	var burst int64
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Set rates of a limiter, or of one key; they win over the code",
		Long: `Set rates of a limiter, or of one key. They win over those of the code until "reprise limiter reset".
Rates that you do not name stay as they are. Each key has the full rates. If there is no such limiter, this creates it.

A rate is an amount and a window, such as 20/1s or 5000/12h. "none" means no limit.`,
		Example: `  reprise limiter set provider --at-most 50/1s --units 900000/1m
  reprise limiter set provider --key trial --at-most 1/1s`,
	}
	cmd.Flags().String("at-most", "", "`rate` of the calls")
	cmd.Flags().String("units", "", "`rate` of the sum of their costs")
	cmd.Flags().Int64Var(&burst, "burst", 0, "how many calls may begin at once; 0: they are spread evenly")
	return changesLimiter(p, cmd, func(c *history.LimiterChange) error {
		var errs [2]error
		c.Set.Calls, errs[0] = parsedFlag(cmd, "at-most", history.ParseQuota)
		c.Set.Units, errs[1] = parsedFlag(cmd, "units", history.ParseQuota)
		if cmd.Flags().Changed("burst") {
			c.Set.Burst = &burst
		}
		switch err := cmp.Or(errs[:]...); {
		case err != nil:
			return err
		case burst < 0:
			return cli.Usage("--burst %d is negative", burst)
		case c.Set == history.RateSettings{}:
			return cli.Usage("name at least one rate, such as --at-most 20/1s")
		}
		return nil
	})
}

func limiterHoldCommand(p *cli.Program) *cobra.Command {
	var duration time.Duration
	var reason string
	cmd := &cobra.Command{
		Use:   "hold NAME",
		Short: "Grant no permit for a time, or until \"open\"; what runs, runs on",
		Long: `Grant no permit for a time, or until "reprise limiter open". Attempts that have begun run on.
The others wait. That uses no attempt, but counts towards ScheduleToStart and ScheduleToClose.`,
		Example: `  reprise limiter hold provider --for 30m --reason "their maintenance"`,
	}
	cmd.Flags().DurationVar(&duration, "for", 0, "for how long; without it, until \"reprise limiter open\"")
	cmd.Flags().StringVar(&reason, "reason", "", "why; \"reprise why\" shows it")
	cmd.Flags().Bool("create", false, "hold a limiter that no activity has used yet")
	return changesLimiter(p, cmd, func(c *history.LimiterChange) error {
		if cmd.Flags().Changed("for") && duration <= 0 {
			return cli.Usage("--for %v: want a time in the future, or leave the flag out", duration)
		}
		c.Hold, c.HoldFor, c.Reason = true, duration, reason
		return nil
	})
}

// changesLimiter completes a command that changes a limiter or a key, and shows the result.
func changesLimiter(p *cli.Program, cmd *cobra.Command, fill func(*history.LimiterChange) error) *cobra.Command {
	var t cli.Target
	t.Flags(cmd)
	cmd.Flags().String("key", "", "change only this `key`; --key= is the empty one")
	cmd.Args = oneLimiter
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		change := history.LimiterChange{Limiter: args[0], Key: givenKey(cmd)}
		if err := fill(&change); err != nil {
			return err
		}
		l, err := changeLimiter(ctx, p, c, change, cmd.Flags().Lookup("create"))
		if err != nil {
			return err
		}
		d, err := c.Limiters().Get(ctx, history.LimiterQuery{Limiter: l.Name, Key: change.Key})
		if err != nil {
			p.Note("the limiter was changed, but reading it failed")
			return err
		}
		if l.Declared == (history.Rates{}) {
			p.Note(`no code has declared rates for limiter %q; if the name is a mistake, use "%s"`, l.Name, p.Hint(c, "limiter delete", l.Name))
		}
		if warning := flowview.StillClosed(change, l); warning != "" {
			p.Note(`%s; "%s" ends that`, warning, p.Hint(c, "limiter open", l.Name))
		}
		switch {
		case t.Output != "json":
			return printLimiter(p, d, change.Key)
		case change.Key != nil:
			return p.PrintJSON(flowview.LimiterKey(d, *change.Key))
		}
		return p.PrintJSON(l)
	})
	return cmd
}

// changeLimiter makes a change. create is the flag of "hold", and nil for other commands. Without it, a hold of a
// mistyped name would look like a success.
func changeLimiter(ctx context.Context, p *cli.Program, c *client.Client, change history.LimiterChange, create *pflag.Flag) (history.LimiterState, error) {
	l, err := c.Limiters().Change(ctx, change)
	switch {
	case create == nil || !errors.Is(err, client.ErrNotFound):
		return l, err
	case create.Value.String() != "true":
		p.Note("if the name is right, --create holds the limiter before its first use")
		return l, err
	}
	if l, err = c.Limiters().Change(ctx, history.LimiterChange{Limiter: change.Limiter}); err != nil {
		return l, err
	}
	return c.Limiters().Change(ctx, change)
}

func limiterDeleteCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{Use: "delete NAME", Short: "Forget a limiter with its settings and holds; its next use creates it again", Args: oneLimiter}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		_, err := c.Limiters().Change(ctx, history.LimiterChange{Limiter: args[0], Delete: true})
		return err
	})
	return cmd
}
