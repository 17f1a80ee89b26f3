package admin

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// safeToStopPause is how long --wait waits between two questions.
const safeToStopPause = time.Second

func safeToStopCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var zone string
	var wait, ignoreCode, ignoreOnce bool
	cmd := &cobra.Command{
		Use:   "safe-to-stop {NODE... | --zone ZONE}",
		Short: "Check whether nodes or a zone can stop now without harm",
		Long: `Check whether a node can stop now, and may even lose its disk, without harm.
With several nodes or a zone, check whether all of them can stop at the same time.

If they can, the exit code is 0. Otherwise the command prints the reasons, one a line, and
the exit code is 5.

The command also names the running activities. A node that stops waits for them up to its
--stop-grace, and then cuts them off. They do not change the exit code, because a busy node
always has some. But the node must not stop while it runs an AtMostOnce activity, which would
fail. Drain a node that always has one.

The answer is true for these nodes and for this moment. Before you stop the next ones, wait
until the last ones are ready, and ask again.`,
		Example: `  reprise cluster safe-to-stop n2 --wait --timeout 10m && ssh n2 sudo systemctl restart reprise
  reprise cluster safe-to-stop n1 n4
  reprise cluster safe-to-stop --zone eu-west-1a`,
		Args: func(cmd *cobra.Command, args []string) error {
			if (len(args) > 0) == cmd.Flags().Changed("zone") || len(args) == 0 && zone == "" {
				return cli.Usage("name either nodes, or a zone with --zone")
			}
			return nil
		},
	}
	t.Flags(cmd)
	cmd.Flags().StringVar(&zone, "zone", "", "check all nodes of this `zone`; REPRISE_ZONE has no effect")
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the node can stop; --timeout limits the time")
	cmd.Flags().BoolVar(&ignoreCode, "ignore-code", false, "the node may be the only one that has some code, for example because the new version no longer has it")
	cmd.Flags().BoolVar(&ignoreOnce, "ignore-at-most-once", false, "the node may run activities that fail if they are cut off")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		check := func() (client.StopCost, error) {
			if len(args) > 0 { // zone may be that of a node, from its variable
				return c.SafeToStopNodes(ctx, args...)
			}
			return c.SafeToStopZone(ctx, zone)
		}
		refusal := cli.ErrNotSafe
		if len(args) != 1 {
			refusal = cli.ErrNotSafeTogether
		}
		cost, err := check()
		for ; err == nil; cost, err = check() {
			if ignoreCode {
				cost.Code = []string{}
			}
			reasons := slices.Concat(cost.Partitions, cost.Code)
			warnings := slices.Concat(cost.AtMostOnce, cost.Activities)
			if !ignoreOnce {
				reasons, warnings = append(reasons, cost.AtMostOnce...), cost.Activities
			}
			if len(reasons) > 0 && wait {
				select {
				case <-time.After(safeToStopPause):
					continue
				case <-ctx.Done():
					return mustNotStop(context.Cause(ctx), reasons, cost)
				}
			}
			if t.Output == "json" {
				if err := p.PrintJSON(cost); err != nil {
					return err
				}
			} else {
				for _, w := range append(warnings, cost.Silent...) {
					p.Note("warning: %s", w)
				}
			}
			if len(reasons) > 0 {
				return mustNotStop(refusal, reasons, cost)
			}
			return nil
		}
		return err
	})
	return cmd
}

// mustNotStop adds the reasons to an error, one a line.
func mustNotStop(err error, reasons []string, cost client.StopCost) error {
	list := &cli.ListError{Err: err, Items: reasons}
	if len(cost.Partitions) > 0 {
		list.Hint = `each partition needs a majority of its copies; "reprise cluster" shows which nodes are down`
	} else if len(cost.AtMostOnce) > 0 && slices.Contains(reasons, cost.AtMostOnce[0]) {
		list.Hint = `"reprise cluster drain" lets a node finish its activities without new ones`
	}
	return list
}
