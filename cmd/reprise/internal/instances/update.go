package instances

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// UpdateCommand returns "reprise update".
func UpdateCommand(p *cli.Program) *cobra.Command {
	var sender func(*client.Client) *client.Client
	cmd := askCommand(p, "update", "Update an orchestration, and print its reply as JSON",
		`Send the update NAME to the orchestration ID, wait for the reply, and print it as JSON.
The update is done exactly once. If --timeout passes first, the orchestration still
finishes it.`,
		func(c *client.Client, ctx context.Context, id history.InstanceID, name string, in history.Payload) (history.Payload, *history.Failure, error) {
			reply, err := sender(c).AskUpdate(ctx, id, name, in)
			return reply.Result, reply.Failure, err
		})
	sender = messageIDFlag(cmd)
	return cmd
}
