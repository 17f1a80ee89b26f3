package admin

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/chans"
)

// deletionLook is how often the command looks whether a task hub is deleted.
const deletionLook = 500 * time.Millisecond

func hubDeleteCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var consent cli.Confirmation
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "End and delete everything in a task hub",
		Long: `End and delete everything in a task hub: orchestrations, entities and its settings. Nothing is
archived. Clients can start nothing there until it is done.

The command waits for that. If you interrupt it, the cluster goes on. Operations that wait
for entities, or are scheduled, do not run any more.`,
		Args: cobra.ExactArgs(1),
	}
	t.Flags(cmd)
	consent.Flag(cmd)
	cmd.RunE = asksHub(&t, func(ctx context.Context, c *client.Client, _ []string) error {
		hub, err := c.TaskHub(ctx)
		if err != nil {
			return err
		}
		if !hub.Own && hub.Open+hub.Ended+hub.Bytes == 0 { // no error, so that a script can clean up twice
			p.Note("task hub %s has no orchestrations and no settings; if you meant another one, see \"reprise hub list\"", hub.Name)
		}
		if err := consent.Ask(ctx, p, "delete task hub %s, with %d orchestrations that run, %d that have ended, and all entities", hub.Name, hub.Open, hub.Ended); err != nil {
			return err
		}
		if err := c.DeleteTaskHub(ctx, hub.Name); err != nil {
			return err
		}
		// The node that answers may not know of the deletion yet.
		for began, over := false, false; !over; {
			if !chans.Sleep(ctx, deletionLook) {
				return fmt.Errorf("%w; the cluster goes on to delete task hub %s", context.Cause(ctx), hub.Name)
			}
			now, err := c.TaskHub(ctx)
			if err != nil {
				return err
			}
			began = began || now.Settings.Deleted
			over = !now.Settings.Deleted && (began || now.Open+now.Ended == 0)
		}
		if t.Output == "json" {
			return p.PrintJSON(map[string]string{"deleted": string(hub.Name)})
		}
		cli.Printf(p.Stdout, "Task hub %s is deleted.\n", hub.Name)
		return nil
	})
	return cmd
}
