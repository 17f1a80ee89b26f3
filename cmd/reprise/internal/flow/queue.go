package flow

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/flowview"
)

var oneQueue = oneNamed("queue", history.ValidateQueueName)

// QueueCommand returns "reprise queue".
func QueueCommand(p *cli.Program) *cobra.Command {
	return commandGroup("queue", "Show, change and pause the queues that limit how many orchestrations run", "set",
		queueListCommand(p), queueShowCommand(p), queueSetCommand(p),
		changesQueue(p, &cobra.Command{Use: "reset NAME", Short: "Forget the limits that operators have set for a queue, or for one key"},
			func(c *history.QueueChange) error { c.Reset = true; return nil }),
		changesQueue(p, &cobra.Command{Use: "pause NAME", Short: "Give no run a place until \"resume\"; what runs, runs on"},
			func(c *history.QueueChange) error { c.Paused = new(true); return nil }),
		changesQueue(p, &cobra.Command{Use: "resume NAME", Short: "End the pause of a queue, or that of one key"},
			func(c *history.QueueChange) error { c.Paused = new(false); return nil }),
		queueDeleteCommand(p),
	)
}

func queueListCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{Use: "list", Short: "List the queues of a task hub", Args: cobra.NoArgs}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		all, err := c.Queues().List(ctx)
		switch {
		case err != nil:
			return err
		case t.Output == "json":
			return p.PrintJSON(map[string]any{"queues": append([]history.QueueState{}, all...)})
		case len(all) == 0:
			p.Note(`task hub %q has no queues; a program declares one with reprise.DeclareQueue, or "reprise queue set" creates it`, t.Hub)
			return nil
		}
		return printQueues(p, all)
	})
	return cmd
}

func queueShowCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var page keyPage
	cmd := &cobra.Command{
		Use:     "show NAME",
		Short:   "Show the limits of a queue and its keys by backlog, or the runs of one key",
		Example: "  reprise queue show runs\n  reprise queue show runs --key acme     who has the places, and who waits?",
		Args:    oneQueue,
	}
	t.Flags(cmd)
	page.flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		if err := page.check(cmd); err != nil {
			return err
		}
		key := givenKey(cmd)
		d, err := c.Queues().Get(ctx, history.QueueQuery{Queue: args[0], Key: key, ByBacklog: true, From: page.from, Max: page.limit})
		switch {
		case err != nil:
			return withMeant(ctx, err, args[0], c.Queues().List, func(q history.QueueState) string { return q.Name })
		case t.Output == "json":
			d.KeyStates = append([]history.QueueKeyState{}, d.KeyStates...)
			return p.PrintJSON(d)
		}
		if err := printQueue(p, d, key); err != nil {
			return err
		}
		if key != nil {
			return printQueuedRuns(p, d, flowview.QueueKey(d, *key))
		}
		if err := printQueueKeys(p, d); err != nil {
			return err
		}
		if d.Next != "" {
			p.Note(`there are more keys; see "%s"`, flowHint(p, c, "queue show", d.Name, "--from="+d.Next))
		}
		return nil
	})
	return cmd
}

func queueSetCommand(p *cli.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Set limits of a queue, or of one key; they win over the code",
		Long: `Set limits of a queue, or of one key. They win over those of the code until "reprise queue reset".
Limits that you do not name stay as they are. "none" means no limit.

A lower limit ends no run: waiting runs begin when enough others have ended. If there is no
such queue, the command creates it.`,
		Example: `  reprise queue set runs --in-all 500
  reprise queue set runs --key acme --per-key 10`,
	}
	cmd.Flags().String("per-key", "", "`number` of places for each key")
	cmd.Flags().String("in-all", "", "`number` of places for all keys together")
	cmd.Flags().String("max-waiting", "", "`number` of runs that may wait for each key; further starts are refused")
	return changesQueue(p, cmd, func(c *history.QueueChange) error {
		var errs [3]error
		c.PerKey, errs[0] = parsedFlag(cmd, "per-key", flowview.ParseLimit)
		c.InAll, errs[1] = parsedFlag(cmd, "in-all", flowview.ParseLimit)
		c.MaxWaiting, errs[2] = parsedFlag(cmd, "max-waiting", flowview.ParseLimit)
		switch err := cmp.Or(errs[:]...); {
		case err != nil:
			return err
		case c.PerKey == nil && c.InAll == nil && c.MaxWaiting == nil:
			return cli.Usage("name at least one limit, such as --per-key 10")
		case c.InAll != nil && c.Key != nil:
			return cli.Usage("--in-all is for the whole queue; use --per-key for the places of a key")
		}
		return nil
	})
}

// changesQueue completes a command that changes a queue or a key, and shows the result.
func changesQueue(p *cli.Program, cmd *cobra.Command, fill func(*history.QueueChange) error) *cobra.Command {
	var t cli.Target
	t.Flags(cmd)
	cmd.Flags().String("key", "", "change only this `key`; --key= is the empty one")
	cmd.Args = oneQueue
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		change := history.QueueChange{Queue: args[0], Key: givenKey(cmd)}
		if err := fill(&change); err != nil {
			return err
		}
		q, err := c.Queues().Change(ctx, change)
		if err != nil {
			return err
		}
		d := history.QueueDetail{QueueState: q}
		if change.Key != nil {
			if d, err = c.Queues().Get(ctx, history.QueueQuery{Queue: q.Name, Key: change.Key, Max: 1}); err != nil {
				p.Note("the key was changed, but reading it failed")
				return err
			}
		}
		if q.Declared == nil {
			p.Note(`no code has declared queue %q; if the name is a mistake, use "%s"`, q.Name, p.Hint(c, "queue delete", q.Name))
		}
		if warning := flowview.LateRefusals(q); warning != "" && change.MaxWaiting != nil && *change.MaxWaiting > 0 {
			p.Note("%s", warning)
		}
		if warning := flowview.StillPaused(change, q); warning != "" {
			p.Note(`%s; "%s" ends that`, warning, p.Hint(c, "queue resume", q.Name))
		}
		switch {
		case t.Output != "json":
			return printQueue(p, d, change.Key)
		case change.Key != nil:
			return p.PrintJSON(flowview.QueueKey(d, *change.Key))
		}
		return p.PrintJSON(q)
	})
	return cmd
}

func queueDeleteCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{Use: "delete NAME", Short: "Forget a queue that has no runs, with all that operators have set", Args: oneQueue}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		_, err := c.Queues().Change(ctx, history.QueueChange{Queue: args[0], Delete: true})
		return err
	})
	return cmd
}
