package main

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
)

func (p *program) whyCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "why ID",
		Short: "Explain why an instance does not move, and what to do",
		Long: `Explain why an orchestration or an entity does not move, and what to do.

The answer follows sub-orchestrations, entities and locks to a cause that you can act on.
If an instance waits for several things, it follows the one that most likely needs you.`,
		Example: "  reprise why order-42\n  reprise why @account@bob",
		Args:    cobra.ExactArgs(1),
	}
	t.flags(cmd)
	cmd.RunE = t.asks(func(ctx context.Context, c *client.Client, args []string) error {
		answer, err := c.Why(ctx, history.InstanceID(args[0]))
		if err != nil {
			return err
		}
		if t.output == "json" {
			return p.printJSON(answer)
		}
		var text layout
		for _, sentence := range answer.Sentences {
			text += sprintf("%s\n", indented(sentence, "  "))
		}
		if len(answer.Advice) > 0 {
			text += "\nWhat to do:\n"
		}
		for _, a := range answer.Advice {
			if a.Command == nil {
				text += sprintf("* %s\n", a.Text)
			} else {
				text += sprintf("* %s:\n    %s\n", a.Text, shell.Join(addFlags(a.Command, p.connection)))
			}
		}
		return printf(p.stdout, "%s", text)
	})
	return cmd
}

// addFlags adds flags to a command, before its "--" if it has one.
func addFlags(command, flags []string) []string {
	at := slices.Index(command, "--")
	if at > 0 && command[at-1] == "--task-hub" { // it is the name of a task hub
		return slices.Concat(command[:at+1], addFlags(command[at+1:], flags))
	}
	if at < 0 {
		at = len(command)
	}
	return slices.Concat(command[:at], flags, command[at:])
}
