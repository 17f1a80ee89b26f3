package instances

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// CompleteCommand returns "reprise complete".
func CompleteCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "complete TOKEN",
		Short: "Complete an activity",
		Long: `Complete an activity that was started on the cluster and finishes elsewhere.

The activity's function got the TOKEN and passed it on; "reprise status" shows it, too.
The call is refused (exit code 5) if the activity has finished, or if a newer attempt
has begun.`,
		Args: oneToken,
	}
	t.Flags(cmd)
	result := p.InputFlag(cmd, "data", "result of the activity")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		payload, err := result()
		if err != nil {
			return err
		}
		return c.CompleteActivity(ctx, args[0], payload)
	})
	return cmd
}

// FailCommand returns "reprise fail".
func FailCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var failure history.Failure
	cmd := &cobra.Command{
		Use:   "fail TOKEN --message M",
		Short: "Fail an attempt of an activity",
		Long: `Fail the attempt of an activity that TOKEN names. The activity's retry policy decides
whether there is another attempt. With --final there is none.`,
		Args: oneToken,
	}
	t.Flags(cmd)
	cmd.Flags().StringVar(&failure.Message, "message", "", "`text` of the error")
	cmd.Flags().StringVar(&failure.Code, "code", "", "`code` of the error, for programs")
	cmd.Flags().BoolVar(&failure.NonRetriable, "final", false, "make no further attempt")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		if failure.Message == "" {
			return cli.Usage("fail needs --message")
		}
		failure.Type = "error"
		return c.FailActivity(ctx, args[0], &failure)
	})
	return cmd
}

// oneToken checks the argument of a command that takes the token of an attempt.
func oneToken(_ *cobra.Command, args []string) error {
	if len(args) != 1 {
		return fmt.Errorf("want the token of an activity, got %d arguments", len(args))
	}
	_, err := history.ParseAttemptToken(args[0])
	return err
}
