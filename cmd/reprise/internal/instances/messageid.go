package instances

import (
	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
)

// messageIDFlag adds --message-id. The function returns the client with which to send the message.
func messageIDFlag(cmd *cobra.Command) func(*client.Client) *client.Client {
	id := cmd.Flags().String("message-id", "", "your own `ID` for the message; for 7 days, a repetition has no effect and gets the first answer")
	return func(c *client.Client) *client.Client {
		if cmd.Flags().Changed("message-id") {
			return c.WithMessageID(*id)
		}
		return c
	}
}
