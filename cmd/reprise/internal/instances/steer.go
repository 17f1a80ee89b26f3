package instances

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// SteeringCommands returns the commands with which an operator steers and repairs runs, in the order of the help.
func SteeringCommands(p *cli.Program) []*cobra.Command {
	return []*cobra.Command{
		SuspendCommand(p), ResumeCommand(p), TagCommand(p), LetFailCommand(p), UnhandledCommand(p), DismissCommand(p),
		RestartCommand(p), RewindCommand(p), ForkCommand(p), PurgeCommand(p),
	}
}

// SuspendCommand returns "reprise suspend".
func SuspendCommand(p *cli.Program) *cobra.Command {
	var recursive bool
	cmd := reasonedCommand(p, &cobra.Command{
		Use:   "suspend ID | suspend FILTERS",
		Short: "Keep the code of an orchestration from running until it is resumed",
		Long: `Keep the code of an orchestration from running until "reprise resume". Everything that
arrives is kept: events, updates, results of activities, timers that become due, and a
cancellation. Attempts of activities that run go on, but no other attempt begins.

The sub-orchestrations that it waits for stop a moment later, at any depth. Detached orchestrations
go on. With --recursive=false, or during an upgrade from release 0.6, all sub-orchestrations go on.

An orchestration that has ended stays as it is. One that is suspended with an ancestor gets a
suspension of its own, which stays when the ancestor is resumed.`,
	}, "why; the status and the history show it", func(c *client.Client, ctx context.Context, id history.InstanceID, reason string) error {
		return steer(ctx, p, c, id, func() error { return c.Suspend(ctx, id, reason, familyOptions(recursive)...) })
	})
	cmd.Flags().BoolVar(&recursive, "recursive", true, "suspend its sub-orchestrations too, at any depth")
	return cmd
}

// ResumeCommand returns "reprise resume".
func ResumeCommand(p *cli.Program) *cobra.Command {
	return reasonedCommand(p, &cobra.Command{
		Use:   "resume ID | resume FILTERS",
		Short: "Let the code of a suspended orchestration run again",
		Long: `Let the code of a suspended orchestration run again. It gets everything that has arrived
meanwhile. An orchestration that is not suspended stays as it is.

The sub-orchestrations that were suspended with it go on, too. Those that were suspended
themselves do not. One that is suspended with an ancestor waits until that is resumed.`,
	}, "why; the history shows it", func(c *client.Client, ctx context.Context, id history.InstanceID, reason string) error {
		if err := steer(ctx, p, c, id, func() error { return c.Resume(ctx, id, reason) }); err != nil {
			return err
		}
		noteStillSuspended(ctx, p, c, id)
		return nil
	})
}

// noteStillSuspended says if the suspension of an ancestor holds an instance whose own one has ended.
func noteStillSuspended(ctx context.Context, p *cli.Program, c *client.Client, id history.InstanceID) {
	switch in, err := c.Status(ctx, id); {
	case err != nil:
		p.Note("could not check whether %q runs now: %v", id, err)
	case !in.Suspended.IsZero():
		p.Note("%q is still suspended%s", id, cli.Because(in.SuspendReason))
	}
}

// TagCommand returns "reprise tag".
func TagCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "tag ID [NAME=VALUE]...",
		Short: "Set and remove tags of an orchestration",
		Long: `Set and remove tags of an orchestration, which may have ended. Its other tags stay.
"reprise list --tag" finds it by the new ones at once.

Its code does not see the change, and cannot undo it, until it continues as new.`,
		Example: `  reprise tag order-42 ticket=OPS-7 --remove urgent`,
		Args:    func(cmd *cobra.Command, args []string) error { return cli.OneID(cmd, args[:min(len(args), 1)]) },
	}
	t.Flags(cmd)
	remove := cmd.Flags().StringArray("remove", nil, "`NAME` of a tag to remove; can be repeated")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		set, err := cli.TagsOf(args[1:])
		if err != nil {
			return cli.Usage("want NAME=VALUE for each tag after the ID; to remove one, use --remove NAME")
		}
		_, err = client.Do(ctx, c, api.Tag, api.TagParams{ID: history.InstanceID(args[0]), TagChange: api.TagChange{Set: set, Remove: *remove}})
		return err
	})
	return cmd
}
