package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func (p *program) updateCommand() *cobra.Command {
	var sender func(*client.Client) *client.Client
	cmd := p.askCommand("update", "Update an orchestration, and print its reply as JSON",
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
