package instances

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// QueryCommand returns "reprise query".
func QueryCommand(p *cli.Program) *cobra.Command {
	return askCommand(p, "query", "Query an orchestration, and print the answer as JSON",
		`Send the query NAME to the orchestration ID, and print its answer as JSON. The answer
comes from the newest committed state. A query changes nothing. An orchestration that
has ended answers, too.`, (*client.Client).AskQuery)
}

// ask sends a query or an update to an orchestration.
type ask func(c *client.Client, ctx context.Context, id history.InstanceID, name string, in history.Payload) (history.Payload, *history.Failure, error)

// askCommand is a command "verb ID NAME" that prints what the orchestration answers.
func askCommand(p *cli.Program, verb, short, long string, send ask) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use: verb + " ID NAME", Short: short, Long: long,
		Args: cli.IDAndName(cli.OneID, "an instance ID and the name of the "+verb),
	}
	t.Flags(cmd)
	input := p.InputFlag(cmd, "data", "input")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		payload, err := input()
		if err != nil {
			return err
		}
		result, failure, err := send(c, ctx, history.InstanceID(args[0]), args[1], payload)
		if err != nil {
			return stillWaiting(ctx, c, history.InstanceID(args[0]), err)
		}
		if failure != nil {
			return &cli.AnswerError{Text: fmt.Sprintf("%s %q of %q: %s", verb, args[1], args[0], failure.Message)}
		}
		return p.PrintPayload(result)
	})
	return cmd
}
