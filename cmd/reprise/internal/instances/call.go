package instances

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// CallCommand returns "reprise call".
func CallCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "call ENTITY OPERATION",
		Short: "Call an operation of an entity, and print its result as JSON",
		Long: `Call an operation of an entity, wait for its result, and print that as JSON. The ID of an
entity is @NAME@KEY. The operation runs exactly once. If it fails, the exit code is 5.

The call waits while the entity is locked, or while no node or worker has code for it. If
--timeout passes first, the operation still runs.`,
		Example: "  reprise call @account@alice withdraw --data 4200",
		Args:    cli.IDAndName(oneEntity, "the ID of an entity (@NAME@KEY) and the name of an operation"),
	}
	t.Flags(cmd)
	input := p.InputFlag(cmd, "data", "input of the operation")
	sender := messageIDFlag(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		payload, err := input()
		if err != nil {
			return err
		}
		id := cli.EntityID(args[0])
		r, err := sender(c).AskEntity(ctx, id, args[1], payload)
		switch {
		case errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, client.ErrUnavailable):
			return fmt.Errorf("%w; the operation may still run; to see why it waits: %s", err, p.Hint(c, "why", string(id)))
		case err != nil:
			return err
		case r.Failure != nil:
			return &cli.AnswerError{Text: fmt.Sprintf("call %q of %q: %s", args[1], id, r.Failure.Text())}
		}
		return p.PrintPayload(r.Result)
	})
	return cmd
}
