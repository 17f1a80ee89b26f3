package instances

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// PurgeCommand returns "reprise purge".
func PurgeCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var m many
	var recursive bool
	cmd := &cobra.Command{
		Use:   "purge ID | purge FILTERS",
		Short: "Delete an instance that has ended, or an entity",
		Long: `Delete an instance that has ended, with its history. Nothing remembers it afterwards: a
repeated start with its ID starts a new instance.

Nothing brings it back, and nothing is written to the archive of the task hub: only retention does
that; see "reprise hub set".

Filters leave out runs with steps to check, until "reprise dismiss" has deleted those.

Sub-orchestrations stay, unless --recursive is given. An entity can be purged while it is not
locked and no operation waits for it. If it is parked because no node can decode its state, only
the state is deleted, and the operations that wait run afterwards.

The files of the nodes still have the deleted data for a while. "reprise cluster compact"
removes it at once.`,
		Args: m.orID(oneIDOfAnyKind, cli.NoArguments),
	}
	t.Flags(cmd)
	m.flags(cmd)
	cmd.Flags().BoolVar(&recursive, "recursive", false, "purge its sub-orchestrations that have ended too, at any depth")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		change := client.Change{Action: history.Purge, Recursive: recursive}
		if len(args) == 0 {
			return m.change(ctx, p, c, &t, change)
		}
		if m.dryRun {
			return previewOne(ctx, p, c, &t, args[0], change)
		}
		id := history.InstanceID(args[0])
		losses := lossesOf(ctx, c, id, change)
		purged, err := purgeOne(ctx, c, id, recursive)
		switch inUse := errors.Is(err, client.ErrNotEnded); {
		case inUse && id.IsEntity():
			return entityInUse(ctx, c, id)
		case inUse:
			return fmt.Errorf("%w\nWait for its end, or cancel it first: %s", err, p.Hint(c, "cancel", args[0]))
		case err != nil:
			return err
		}
		for _, loss := range losses {
			p.Note("%s", loss)
		}
		if t.Output == "json" {
			return p.PrintJSON(map[string]int{"purged": purged})
		}
		cli.Printf(p.Stdout, "purged %d\n", purged)
		return nil
	})
	return cmd
}

// lossesOf asks the node what a purge of an orchestration deletes that a person should have seen.
func lossesOf(ctx context.Context, c *client.Client, id history.InstanceID, purge client.Change) []string {
	if id.IsEntity() {
		return nil
	}
	preview, err := c.Preview(ctx, id, purge)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return []string{fmt.Sprintf("it is not known whether it had steps to check: %v", err)}
	}
	return preview.Losses
}

// entityInUse returns the error of a refused purge. Only the preview says who uses the entity.
func entityInUse(ctx context.Context, c *client.Client, id history.InstanceID) error {
	preview, err := c.Preview(ctx, id, client.Change{Action: history.Purge})
	const general = "It was locked, or operations were waiting."
	switch {
	case err != nil:
		preview.Refusal = fmt.Sprintf("%s The request for details has failed: %v", general, err)
	case preview.Refusal == "":
		preview.Refusal = general
	}
	return fmt.Errorf("purge %q: %w: the entity is in use\n%s", id, client.ErrRefused, preview.Refusal)
}

// purgeOne purges one instance, perhaps with its sub-orchestrations.
func purgeOne(ctx context.Context, c *client.Client, id history.InstanceID, recursive bool) (int, error) {
	if recursive {
		return c.Purge(ctx, id, client.WithChildren())
	}
	return c.Purge(ctx, id)
}
