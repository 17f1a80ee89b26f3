package instances

import (
	"context"
	"errors"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/bulkview"
	"github.com/reprise-run/reprise/internal/eventjson"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/internal/settings"
)

// UnhandledCommand returns "reprise unhandled".
func UnhandledCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "unhandled [ID]",
		Short: "List steps to check, unread and dropped events, and failed signals",
		Long: `List what no code has dealt with. It stays until "reprise dismiss" or a purge deletes it.
With -o json, each line is an item, with its whole input.

  check   a step whose effect a person must check
  unread  an event that an ended run has not read
  event   an event that has found no open run, or a detached start whose ID was in use
  signal  a signal whose operation has failed`,
		Example: "  reprise unhandled\n  reprise unhandled order-7\n  reprise unhandled --kind signal --prefix @account@ -o json",
	}
	t.Flags(cmd)
	filter := unhandledFlags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
		if t.Output != "json" {
			cli.Printf(w, "KIND\tID\tSINCE\tNAME\tINPUT\tREASON\n")
		}
		for u, err := range c.Unhandled(ctx, *filter) {
			if err == nil && t.Output == "json" {
				err = p.PrintJSONLine(eventjson.UnhandledOf(u))
			} else if err == nil {
				err = cli.Printf(w, "%s\t%s\t%s", u.Kind, u.Entity, failedSignalRow(u))
			}
			if err != nil {
				return errors.Join(w.Flush(), err)
			}
		}
		return w.Flush()
	})
	return cmd
}

// DismissCommand returns "reprise dismiss".
func DismissCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "dismiss [ID]",
		Short: "Delete the unhandled items that you have dealt with",
		Long: `Delete what "reprise unhandled" lists with the same arguments. Runs and entities do not change,
but retention no longer spares them, and the earlier executions go that were kept for steps to check.
Without an ID, the command asks first. With --until, items stay that have come since you looked.`,
		Example: "  reprise dismiss order-7 --until 2026-03-01T09:30:00.123Z\n  reprise dismiss --kind signal --prefix @account@ --yes",
	}
	t.Flags(cmd)
	confirm.Flag(cmd)
	filter := unhandledFlags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		d, err := bulkview.PlanDismissal(ctx, c, *filter)
		if err != nil {
			return err
		}
		if filter.ID == "" && d.Count > 0 {
			if err := confirm.Ask(ctx, p, "delete %d unhandled items in task hub %q, with their data", d.Count, c.TaskHubName()); err != nil {
				return err
			}
		}
		if err := c.Dismiss(ctx, d.Newest...); err != nil {
			return err
		}
		if t.Output == "json" {
			return p.PrintJSON(map[string]int64{"dismissed": d.Count})
		}
		return cli.Printf(p.Stdout, "dismissed %d\n", d.Count)
	})
	return cmd
}

// unhandledFlags adds the flags and the argument that select items. The filter is complete when the command runs.
func unhandledFlags(cmd *cobra.Command) *history.UnhandledFilter {
	var f history.UnhandledFilter
	var kinds, prefix, until string
	cmd.Flags().StringVar(&kinds, "kind", "", "only these `KINDS`, with commas: check, unread, event, signal")
	cmd.Flags().StringVar(&prefix, "prefix", "", "only those whose ID begins with this `PREFIX`, such as order- or @account@")
	cmd.Flags().StringVar(&until, "until", "", "only those up to this `TIME`")
	settings.MarkFilters(cmd.Flags(), "kind", "prefix", "until")
	cmd.Args = func(_ *cobra.Command, args []string) (err error) {
		for _, flag := range cli.Given(cmd.Flags()) { // perhaps from a variable that is not set
			if settings.IsFilter(flag) && len(parse.List(flag.Value.String())) == 0 {
				return fmt.Errorf("--%s is empty; give it a value, or leave it out", flag.Name)
			}
		}
		switch f = (history.UnhandledFilter{IDPrefix: history.InstanceID(prefix)}); {
		case len(args) > 1:
			return fmt.Errorf("want at most one ID, got %d arguments", len(args))
		case len(args) == 0:
		case prefix != "":
			return errors.New("want an ID or --prefix, not both")
		case history.InstanceID(args[0]).IsEntity():
			f.ID, err = cli.EntityID(args[0]), oneEntity(cmd, args)
		default:
			f.ID, err = history.InstanceID(args[0]), history.ValidateOrchestrationID(history.InstanceID(args[0]))
		}
		for _, kind := range parse.List(kinds) {
			f.Kinds, err = append(f.Kinds, history.UnhandledKind(kind)), errors.Join(err, history.UnhandledKind(kind).Check())
		}
		if err != nil || until == "" {
			return err
		}
		if f.Until, err = parse.Time(until, time.Local); err != nil {
			return cli.Usage("--until: %v", err)
		}
		if f.Until = history.Bound(f.Until); f.Until.Nanosecond()%int(time.Millisecond) == 0 { // lists show no more digits
			f.Until = f.Until.Add(time.Millisecond - 1)
		}
		return nil
	}
	return &f
}
