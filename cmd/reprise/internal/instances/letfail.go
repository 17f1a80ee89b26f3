package instances

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// LetFailCommand returns "reprise let-fail".
func LetFailCommand(p *cli.Program) *cobra.Command {
	return reasonedCommand(p, &cobra.Command{
		Use:   "let-fail ID | let-fail FILTERS",
		Args:  oneIDOfAnyKind,
		Short: "Let an orchestration or an operation fail that is parked for a panic",
		Long: `Let an orchestration fail that is parked for a panic, or because its code in one of
Microsoft's SDKs no longer matches its history. Its code runs again and is not parked, so its
sagas undo their steps. In TypeScript and Python, catch, except and finally run no steps.
If an update handler has panicked, only that update fails.

With the ID of an entity, only the operation fails that has panicked. The others then run.

To let it continue instead, deploy the repaired or the previous program.`,
	}, "why; with filters, the job shows it", func(c *client.Client, ctx context.Context, id history.InstanceID, _ string) error {
		return c.LetFail(ctx, id)
	})
}
