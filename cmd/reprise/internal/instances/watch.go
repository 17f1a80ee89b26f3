package instances

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// WatchCommand returns "reprise watch".
func WatchCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "watch ID",
		Short: "Print each change of an instance until it ends",
		Long: `Print a line now, and another one when the status, the custom status, the tags or the
waits of the instance change. With -o json, each line is an object.

If changes come quickly, some are left out, but never the last one. The exit codes are
those of "reprise wait".`,
		Args: cli.OneID,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		for in, err := range c.Watch(ctx, history.InstanceID(args[0])) {
			if err != nil {
				return err
			}
			if err := printChange(p, in, t.Output == "json"); err != nil {
				return err
			}
			if in.Status.Ended() {
				return c.Outcome(in)
			}
		}
		return nil
	})
	return cmd
}

func printChange(p *cli.Program, in client.Instance, asJSON bool) error {
	if asJSON {
		return p.PrintJSONLine(statusJSON(in))
	}
	return cli.Printf(p.Stdout, "%s\n", changeLine(in))
}

// maxWaits is how many waits of an instance a line shows.
const maxWaits = 3

// changeLine returns the line for one state of an instance.
func changeLine(in client.Instance) string {
	parts := []string{cli.ShownTime(in.Updated), in.Status.String()}
	add := func(label, text string) { parts = append(parts, label+strings.Join(strings.Fields(text), " ")) }
	if in.CustomStatus != nil {
		add("", cli.Shown(in.CustomStatus))
	}
	for _, tag := range slices.Sorted(maps.Keys(in.Tags)) {
		add("", tag+"="+in.Tags[tag])
	}
	if !in.CancelRequested.IsZero() {
		add("", "cancel requested"+cli.Because(in.CancelReason))
	}
	all, _ := waitsOf(in)
	if n := len(all); n > 0 {
		waits := strings.Join(all[:min(n, maxWaits)], ", and for ")
		if more := n - maxWaits; more > 0 {
			waits += fmt.Sprintf(", and for %d more", more)
		}
		add("waits for ", waits)
	}
	if in.Output != nil {
		add("output ", cli.Shown(in.Output))
	}
	if in.Failure != nil {
		add("failure ", in.Failure.Message)
	}
	return strings.Join(parts, "  ")
}
