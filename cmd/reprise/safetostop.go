package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
)

// errNotSafe: stopping the node now would do harm.
var errNotSafe = errors.New("the node must not stop now")

// safeToStopPause is how long --wait waits between two questions.
const safeToStopPause = time.Second

func (p *program) safeToStopCommand() *cobra.Command {
	var t target
	var wait, ignoreCode, protect bool
	cmd := &cobra.Command{
		Use:   "safe-to-stop NODE",
		Short: "Check whether a node can stop now without harm",
		Long: `Check whether a node can stop now, and may even lose its disk, without harm.

If it can, the exit code is 0. Otherwise the command prints the reasons, one a line, and
the exit code is 5.

The command also names the running activities. A node that stops waits for them up to its
--stop-grace, and then cuts them off. They do not change the exit code, because a busy node
always has some; see --protect-at-most-once.

The answer is true for one node and for this moment. Before you stop the next node, wait
until the last one is ready, and ask again.`,
		Example: `  reprise cluster safe-to-stop n2 --wait --timeout 10m && systemctl restart reprise@n2`,
		Args:    cobra.ExactArgs(1),
	}
	t.flags(cmd)
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the node can stop; --timeout limits the time")
	cmd.Flags().BoolVar(&ignoreCode, "ignore-code", false, "the node may be the only one that has some code, for example because the new version no longer has it")
	cmd.Flags().BoolVar(&protect, "protect-at-most-once", false, "refuse while the node runs activities that would fail if they were cut off")
	cmd.RunE = t.asks(func(ctx context.Context, c *client.Client, args []string) error {
		cost, err := c.SafeToStop(ctx, args[0])
		for ; err == nil; cost, err = c.SafeToStop(ctx, args[0]) {
			if ignoreCode {
				cost.Code = []string{}
			}
			reasons := slices.Concat(cost.Partitions, cost.Code)
			warnings := slices.Concat(cost.AtMostOnce, cost.Activities)
			if protect {
				reasons, warnings = append(reasons, cost.AtMostOnce...), cost.Activities
			}
			if len(reasons) > 0 && wait {
				select {
				case <-time.After(safeToStopPause):
					continue
				case <-ctx.Done():
					return mustNotStop(context.Cause(ctx), reasons)
				}
			}
			if t.output == "json" {
				if err := p.printJSON(cost); err != nil {
					return err
				}
			} else {
				for _, w := range warnings {
					p.note("warning: %s", w)
				}
			}
			if len(reasons) > 0 {
				return mustNotStop(errNotSafe, reasons)
			}
			return nil
		}
		return err
	})
	return cmd
}

// mustNotStop adds the reasons to an error, one a line.
func mustNotStop(err error, reasons []string) error {
	return &listError{err, reasons}
}
