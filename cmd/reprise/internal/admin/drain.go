package admin

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// drainResult is what "reprise cluster drain -o json" prints.
type drainResult struct {
	Node    string `json:"node"`
	Drained bool   `json:"drained"`
}

func drainCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var undo, noWait bool
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Give a node no new work, and wait until its work has ended",
		Long: `Give a node no new work, and wait until its work has ended. The command says what it waits for.

The node hands its leaderships over. It gets no new activities, orchestrators or entity
operations. Its workers finish what they have, and must then connect to another node. It keeps
its replicas and votes, and still answers clients. Work that only this node can run waits.

The node stays drained until --undo or "reprise cluster remove": also after a restart, and
if this command is interrupted or times out. The last node that takes work cannot be drained.`,
		Example: `  reprise cluster drain n2 --timeout 1h && reprise cluster safe-to-stop n2 --wait
  reprise cluster drain n2 --undo`,
		Args: cobra.ExactArgs(1),
	}
	t.Flags(cmd)
	cmd.Flags().BoolVar(&undo, "undo", false, "give the node work again")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "do not wait until the work of the node has ended")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) (err error) {
		node, result := args[0], ""
		switch {
		case undo:
			err, result = c.UndoDrain(ctx, node), "takes work again."
		case noWait:
			err, result = c.BeginDrain(ctx, node), `gets no new work. "reprise cluster" shows what it still does.`
		default:
			if err = drain(ctx, p, c, node); err == nil {
				result, err = outcomeOfDrain(ctx, c, node)
			}
		}
		if err != nil {
			return err
		}
		if t.Output == "json" {
			return p.PrintJSON(drainResult{node, !undo})
		}
		cli.Printf(p.Stdout, "%s %s\n", node, result)
		return nil
	})
	return cmd
}

// drain drains a node, and says what it waits for.
func drain(ctx context.Context, p *cli.Program, c *client.Client, node string) error {
	note, began := noteWaits(p), false
	err := c.DrainNode(ctx, node, func(reasons []string) {
		began = true
		note(reasons)
	})
	if err != nil && began && ctx.Err() != nil {
		p.Note("%s stays drained; --undo gives it work again", node)
	}
	return err
}

// noteWaits returns a function that prints each reason for a wait once for as long as it holds.
func noteWaits(p *cli.Program) func(reasons []string) {
	var shown map[string]bool
	return func(reasons []string) {
		before := shown
		shown = make(map[string]bool)
		for _, reason := range reasons {
			if shown[reason] = true; !before[reason] {
				p.Note("waiting: %s", reason)
			}
		}
	}
}

// outcomeOfDrain says how a drain has ended. A node that has died has not finished its work.
func outcomeOfDrain(ctx context.Context, c *client.Client, node string) (string, error) {
	d, err := c.Cluster(ctx)
	if slices.ContainsFunc(d.Nodes, func(n client.Node) bool { return n.Name == node && n.State == "dead" }) {
		return "is drained, and is down. Activities that it had not finished count as lost.", err
	}
	return "is drained, and its work has ended.", err
}

// stateOf returns the state of a node for the table of "reprise cluster".
func stateOf(n client.Node) string {
	switch {
	case len(n.DrainWaitsFor) > 0:
		return string(n.State) + ",draining"
	case n.Drained:
		return string(n.State) + ",drained"
	}
	return string(n.State)
}

// printDrains says which nodes are drained, and what they still do.
func printDrains(p *cli.Program, d client.Cluster) {
	for _, n := range d.Nodes {
		if !n.Drained {
			continue
		}
		cli.Printf(p.Stdout, "\nDRAINED: %s gets no new work until \"reprise cluster drain %s --undo\".\n", n.Name, n.Name)
		for _, reason := range n.DrainWaitsFor {
			cli.Printf(p.Stdout, "  %s\n", reason)
		}
	}
}
