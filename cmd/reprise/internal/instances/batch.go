package instances

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batches"
)

// BatchCommand returns "reprise batch".
func BatchCommand(p *cli.Program) *cobra.Command {
	cmd := &cobra.Command{Use: "batch", Short: "List the failed items of a batch, and run them again"}
	cmd.AddCommand(batchFailedCommand(p), batchRetryCommand(p))
	return cmd
}

func batchFailedCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "failed ID",
		Short: "List the failed items of a batch, with their inputs and errors",
		Long: `List the failed items in the batches of a run. ID is that of the run, or of one batch.
With -o json, each line is an item, with its whole input and error.`,
		Example: "  reprise batch failed import-7\n  reprise batch failed import-7 --retrying",
		Args:    cli.OneID,
	}
	t.Flags(cmd)
	retrying := cmd.Flags().Bool("retrying", false, "list the items that are being retried or wait for a repair instead")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		w, rows := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0), 0
		for item, err := range c.FailedItems(ctx, api.FailedItemsParams{ID: history.InstanceID(args[0]), Retrying: *retrying}) {
			if rows++; err == nil && t.Output == "json" {
				err = p.PrintJSONLine(api.Readable(item))
			} else if err == nil {
				err = printFailedItem(w, item, rows)
			}
			if err != nil {
				return errors.Join(w.Flush(), err)
			}
		}
		if rows == 0 && *retrying {
			p.Note("no item is being retried")
		} else if rows == 0 {
			p.Note("no item has failed for good; --retrying lists those that are being retried")
		}
		return w.Flush()
	})
	return cmd
}

// rowsAtOnce is how many rows of items are aligned with each other. There may be too many to hold.
const rowsAtOnce = 1000

func printFailedItem(w *tabwriter.Writer, item api.FailedItem, row int) error {
	if row == 1 {
		cli.Printf(w, "TIME\tNAME\tINPUT\tERROR\n")
	}
	if item.Attempt > 0 {
		item.Failure = &history.Failure{Message: fmt.Sprintf("now at attempt %d; last error: %s", item.Attempt, item.Failure.Text())}
	}
	err := cli.Printf(w, "%s", failedSignalRow(history.FailedSignal{Time: item.Time, Operation: item.Name, Input: history.Payload(item.Input), Failure: item.Failure}))
	if err == nil && row%rowsAtOnce == 0 {
		return w.Flush()
	}
	return err
}

func batchRetryCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var params api.RetryBatchParams
	cmd := &cobra.Command{
		Use:   "retry ID",
		Short: "Run only the failed items of a batch again",
		Long: `Run the failed items in the batches of a run again, with their old idempotency keys. ID is
that of the run, or of one batch. Repair the cause first. It is safe to repeat the command.

If the run has failed because of its batch, it is rewound, and finishes. If it has tolerated
the failures, only the batch runs again. In a batch that still runs, the items that are being
retried also get their next attempt at once.

The command waits until each of these items has had another try, and prints the counts.
The exit code is 1 if some still fail, or if it names a nested batch to retry next.`,
		Example: "  reprise batch retry import-7 --dry-run\n  reprise batch retry import-7",
		Args:    cli.OneID,
	}
	t.Flags(cmd)
	dryRun := cmd.Flags().Bool("dry-run", false, "say what would happen, and change nothing")
	noWait := cmd.Flags().Bool("no-wait", false, "do not wait for the items")
	repeats := cmd.Flags().Bool("allow-repeats", false, "also run the items that may act twice")
	cmd.Flags().StringVar((*string)(&params.Undone), "undone", "", "the `choice` for steps that a saga has undone: redo or keep (default: such items stay failed)")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		if err := params.Undone.Validate(); err != nil {
			return cli.Usage("--undone: %w", err)
		}
		if params.ID = history.InstanceID(args[0]); *repeats {
			params.Undone = params.Undone.AllowRepeats()
		}
		if *dryRun {
			preview, err := client.Do(ctx, c, api.PreviewRetryBatch, params)
			if err != nil {
				return err
			}
			return showPreview(p, &t, preview)
		}
		retry, err := c.RetryBatch(ctx, params.ID, params.Undone)
		if err != nil {
			return err
		}
		return showRetry(ctx, p, c, retry, t.Output == "json", !*noWait)
	})
	return cmd
}

func showRetry(ctx context.Context, p *cli.Program, c *client.Client, retry api.BatchRetry, asJSON, wait bool) error {
	out := struct {
		api.BatchRetry
		Outcome *api.RetriedBatches `json:"outcome,omitempty"`
	}{BatchRetry: retry}
	if !asJSON {
		for _, sentence := range retry.Sentences {
			cli.Printf(p.Stdout, "%s\n", sentence)
		}
	}
	var failure error
	next := retry.RetryNext
	if wait && len(retry.Batches) > 0 {
		after, err := c.WaitForBatchRetry(ctx, retry)
		if err != nil {
			return fmt.Errorf("the retry has begun, but its outcome is not known: %w", err)
		}
		if out.Outcome, next = &after, after.RetryNext; len(after.HeldUp) > 0 {
			failure = fmt.Errorf("the retry has begun, but is held up: %s; see %s", strings.Join(after.HeldUp, "; "), p.Hint(c, "why", string(retry.ID)))
		} else if !after.Repaired && len(next) == 0 {
			failure = fmt.Errorf("not all items have succeeded; see %s", p.Hint(c, "why", string(retry.ID)))
		}
	}
	for _, id := range next {
		failure = errors.Join(failure, fmt.Errorf("a nested batch still has failed items; run %s", p.Hint(c, "batch retry", string(id))))
	}
	if asJSON {
		return errors.Join(p.PrintJSON(out), failure)
	}
	if out.Outcome != nil {
		for _, b := range out.Outcome.Batches {
			cli.Printf(p.Stdout, "%s\n", batchLine(b))
		}
	}
	return failure
}

func batchLine(b history.BatchStatus) string {
	return fmt.Sprintf("%s (%s): %s", b.Title(), strings.ToLower(b.Status.String()), b.Counts())
}

// batchPatience is how long a status waits for batches, which lie in other partitions.
const batchPatience = 3 * time.Second

// batchesOf returns the batches for a status, which is worth printing without them.
func batchesOf(ctx context.Context, p *cli.Program, c *client.Client, id history.InstanceID) []history.BatchStatus {
	ctx, cancel := context.WithTimeout(ctx, batchPatience)
	defer cancel()
	all, err := c.Batches(ctx, id)
	if err != nil && api.ErrorOf(err).Code != api.CodeNotSupported { // a node of release 0.6 runs none
		p.Note("its batches, if it has any, are not shown: %v", err)
	}
	return all
}

// printBatches adds rows to a status.
func printBatches(row statusRow, all []history.BatchStatus, hint func(command string) string) {
	failed, retriable := false, false
	for _, b := range all {
		row("Batch", "%s", batchLine(b))
		row("", "ID %s", b.ID)
		if b.LastError != "" {
			row("", "last error: %s", b.LastError)
		}
		failed, retriable = failed || batches.HasItemsToList(b), retriable || b.Failed+b.SetAside > 0 && batches.Retriable(b)
	}
	if failed {
		row("Failed items", "list them: %s", hint("batch failed"))
	}
	if retriable {
		row("", "run them again: %s", hint("batch retry"))
	}
}
