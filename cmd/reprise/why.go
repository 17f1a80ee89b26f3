package main

import (
	"context"
	"slices"
	"strings"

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
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		connection := t.connectionFlags(cmd) // before the environment sets more
		return t.asks(func(ctx context.Context, c *client.Client, args []string) error {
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
					text += sprintf("* %s:\n    %s\n", a.Text, shell.Join(addFlags(a.Command, connection)))
				}
			}
			return printf(p.stdout, "%s", text)
		})(cmd, args)
	}
	return cmd
}

// connectionFlags returns the flags of the command line that another command needs to reach the same cluster.
func (t *target) connectionFlags(cmd *cobra.Command) (words []string) {
	if cmd.Flags().Changed("address") {
		words = append(words, "--address", strings.Join(t.addresses, ","))
	}
	for _, name := range []string{"tls-ca", "tls-cert", "tls-key", "token-file"} {
		if f := cmd.Flag(name); f.Changed {
			words = append(words, "--"+name, f.Value.String())
		}
	}
	return words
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
