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

// RaiseCommand returns "reprise raise".
func RaiseCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var m many
	cmd := &cobra.Command{
		Use:   "raise ID EVENT | raise EVENT FILTERS",
		Short: "Raise an external event for an instance",
		Long: `Raise the external event EVENT for an instance. The event is kept until the instance
waits for it. If the instance has ended, the command fails with exit code 5. To start
the run if none is open, use "reprise start --raise".

Code skips an event whose data is missing, or does not fit its type. Microsoft's SDKs do not.`,
		Args: m.orID(cli.IDAndName(cli.OneID, "an instance ID and the name of an event"), oneEvent),
	}
	t.Flags(cmd)
	m.flags(cmd)
	data := p.InputFlag(cmd, "data", "data of the event")
	sender := messageIDFlag(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		payload, err := data()
		if err != nil {
			return err
		}
		if len(args) == 1 {
			if cmd.Flags().Changed("message-id") {
				return cli.Usage("--message-id is for one instance; it does not go with filters")
			}
			if payload == nil {
				p.Note("the event has no data; code that expects data skips it; see --data")
			}
			return m.change(ctx, p, c, &t, client.Change{Action: history.Raise, Event: args[0], Data: history.JSONPayload(payload)})
		}
		if m.dryRun {
			return previewOne(ctx, p, c, &t, args[0], client.Change{Action: history.Raise, Event: args[1], Data: history.JSONPayload(payload)})
		}
		err = sender(c).RaiseEvent(ctx, history.InstanceID(args[0]), args[1], payload)
		if errors.Is(err, client.ErrNotTaken) {
			return fmt.Errorf("%w\nThe event was not stored. See how the run has ended: %s", err, p.Hint(c, "status", args[0]))
		}
		return err
	})
	return cmd
}

func oneEvent(_ *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return fmt.Errorf("want the name of an event, got %q", args)
	}
	return nil
}
