package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func (p *program) watchCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "watch ID",
		Short: "Print each change of an instance until it ends",
		Long: `Print a line now, and another one when the status, the custom status, the tags or the
waits of the instance change. With -o json, each line is an object.

If changes come quickly, some are left out, but never the last one. The exit codes are
those of "reprise wait".`,
		Args: oneID,
	}
	t.flags(cmd)
	cmd.RunE = t.asks(func(ctx context.Context, c *client.Client, args []string) error {
		for in, err := range c.Watch(ctx, history.InstanceID(args[0])) {
			if err != nil {
				return err
			}
			if err := p.printChange(in, t.output == "json"); err != nil {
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

func (p *program) printChange(in client.Instance, asJSON bool) error {
	if asJSON {
		return p.printJSONLine(statusJSON(in))
	}
	return printf(p.stdout, "%s\n", changeLine(in))
}

// maxWaits is how many waits of an instance a line shows.
const maxWaits = 3

// changeLine returns the line for one state of an instance.
func changeLine(in client.Instance) string {
	parts := []string{shownTime(in.Updated), in.Status.String()}
	add := func(label, text string) { parts = append(parts, label+strings.Join(strings.Fields(text), " ")) }
	if in.CustomStatus != nil {
		add("", shown(in.CustomStatus))
	}
	for _, tag := range slices.Sorted(maps.Keys(in.Tags)) {
		add("", tag+"="+in.Tags[tag])
	}
	if !in.CancelRequested.IsZero() {
		add("", "cancel requested"+because(in.CancelReason))
	}
	if n := len(in.Waiting); n > 0 {
		waits := strings.Join(in.Waiting[:min(n, maxWaits)], ", and for ")
		if more := n - maxWaits; more > 0 {
			waits += fmt.Sprintf(", and for %d more", more)
		}
		add("waits for ", waits)
	}
	if in.Output != nil {
		add("output ", shown(in.Output))
	}
	if in.Failure != nil {
		add("failure ", in.Failure.Message)
	}
	return strings.Join(parts, "  ")
}
