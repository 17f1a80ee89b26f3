package instances

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// RestartCommand returns "reprise restart".
func RestartCommand(p *cli.Program) *cobra.Command {
	return rewindCommand(p, &cobra.Command{
		Use:   "restart ID | restart FILTERS",
		Short: "Start an orchestration again with the same input, and print its ID",
		Long: `Rewind an orchestration to its beginning, with the same name, version, input, tags and
timeout, and print its ID. If it has continued as new, that applies only to its last
execution. All steps run again with new idempotency keys, so it needs --allow-repeats if
one may have acted. The new run gets none of the old events, so send them again.

The new run replaces the old one, which must have ended. With --new-id or --id, the old
one stays as it is. Filters select no sub-orchestrations, unless you give --parent.`,
	})
}

// ForkCommand returns "reprise fork".
func ForkCommand(p *cli.Program) *cobra.Command {
	return rewindCommand(p, &cobra.Command{
		Use:   "fork ID | fork FILTERS",
		Short: "Start a new orchestration that begins with the history of another one, and print its ID",
		Long: `Rewind a copy of an orchestration to a step (--from) or an event (--event), and print its
ID. The original stays as it is. All later steps run again with new idempotency keys, and
their effects are real. Later events are not copied.

It needs --allow-repeats if a later step may have acted, if a saga could undo a step that
both runs share, or if the original has not ended. If a saga has undone a shared step,
--undone redo begins before its result, and --undone keep relies on it. Filters select no
sub-orchestrations, unless you give --parent.`,
		Example: `  reprise fork order-42 --from parcel.ship --dry-run
  reprise fork order-42 --event 17 --allow-repeats --id order-42-try`,
	})
}

// startAnew restarts or forks one orchestration, and prints the ID of the new one.
func (r rewind) startAnew(ctx context.Context, id history.InstanceID) error {
	if r.change.Action == history.Restart {
		started, err := client.Do(ctx, r.c, api.Restart, api.RestartParams{ID: id, NewID: r.as, RandomID: r.change.NewIDs, AllowRepeats: r.change.Undone.AllowsRepeats()})
		if err != nil {
			return err
		}
		return r.p.PrintID(started.ID)
	}
	guard := r.change.Guard.With()
	if r.event > 0 {
		guard.From, guard.Pick = "", ""
	}
	fork, err := r.c.ForkWith(ctx, id, r.event, client.ForkOptions{ID: r.as, Undone: r.change.Undone, Guard: guard})
	switch {
	case errors.Is(err, client.ErrExists):
		return fmt.Errorf("%w: %q; choose another --id", err, r.as)
	case err != nil:
		return err
	case r.event > 0 && fork.Event != r.event:
		r.p.Note("the fork has started; it begins after event %d, between two turns of the code", fork.Event)
	}
	return r.p.PrintID(fork.ID)
}
