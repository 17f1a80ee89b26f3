package instances

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// CancelCommand returns "reprise cancel".
func CancelCommand(p *cli.Program) *cobra.Command {
	return reasonedCommand(p, &cobra.Command{
		Use:   "cancel ID | cancel FILTERS",
		Short: "Cancel an orchestration; its code can clean up first",
		Long: `Ask an orchestration to end. The request reaches its code at the next wait. The code
can clean up; then the orchestration ends as Canceled. Its sub-orchestrations are
canceled, too.

The command does not wait for the end. An orchestration that has not begun ends at
once. One that has ended stays as it is. "reprise terminate" ends an orchestration
without running its code.`,
	}, "why; the orchestration and its activities see it", func(c *client.Client, ctx context.Context, id history.InstanceID, reason string) error {
		return steer(ctx, p, c, id, func() error { return client.Cancel(ctx, c, id, client.Reason(reason)) })
	})
}
