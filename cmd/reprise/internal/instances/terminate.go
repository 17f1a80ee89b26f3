package instances

import (
	"context"
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
)

// TerminateCommand returns "reprise terminate".
func TerminateCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var m many
	var reason string
	var recursive bool
	cmd := &cobra.Command{
		Use:   "terminate ID | terminate FILTERS",
		Short: "End an instance and its sub-orchestrations without running their code",
		Long: `End an instance without running its code. An instance that has ended stays as it is.

The command returns when all its sub-orchestrations have ended, too, at any depth. That
includes those that nothing waits for, those from before a restart, and those of an instance that
had ended before. If it fails or is interrupted, repeat it. Detached orchestrations continue.
With --recursive=false, all sub-orchestrations continue.`,
		Args: m.orID(cli.OneID, cli.NoArguments),
	}
	t.Flags(cmd)
	m.flags(cmd)
	cmd.Flags().StringVar(&reason, "reason", "", "why; it becomes the output of the instance")
	cmd.Flags().BoolVar(&recursive, "recursive", true, "end its sub-orchestrations too, at any depth")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		change := client.Change{Action: history.Terminate, Reason: reason, Recursive: recursive, WithoutChildren: !recursive}
		if len(args) == 0 {
			return m.change(ctx, p, c, &t, change)
		}
		if m.dryRun {
			return previewOne(ctx, p, c, &t, args[0], change)
		}
		var payload history.Payload
		if cmd.Flags().Changed("reason") {
			text, err := json.Marshal(reason)
			if err != nil {
				return cli.Usage("--reason: %w", err)
			}
			payload = text
		}
		id := history.InstanceID(args[0])
		if err := steer(ctx, p, c, id, func() error { return c.Terminate(ctx, id, payload, familyOptions(recursive)...) }); err != nil {
			return err
		}
		if recursive {
			noteEarlierChildren(ctx, p, c, id)
		}
		return nil
	})
	return cmd
}

// familyOptions turns the flag --recursive into options.
func familyOptions(recursive bool) []client.FamilyOption {
	if recursive {
		return nil
	}
	return []client.FamilyOption{client.WithoutChildren()}
}

// noteEarlierChildren says if children of an earlier instance with the ID still run. They are not in the tree.
func noteEarlierChildren(ctx context.Context, p *cli.Program, c *client.Client, id history.InstanceID) {
	open := []history.Status{history.Pending, history.Running, history.Suspended}
	switch n, err := c.Count(ctx, client.Filter{Parent: id, Status: open}); {
	case err != nil:
		p.Note("could not look for children of an earlier instance with this ID: %v", err)
	case n > 0:
		p.Note("children of %q that still run, for example of an earlier instance with this ID: %d; to end them: %s",
			id, n, p.Hint(c, "terminate --parent "+shell.Quote(string(id))))
	}
}
