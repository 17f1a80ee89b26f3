package instances

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
)

// RetryCommand returns "reprise retry".
func RetryCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var m many
	cmd := &cobra.Command{
		Use:   "retry ID [TASK] | retry FILTERS",
		Short: "Let the next attempt of an activity begin now, or try quarantined code again",
		Long: `Let the next attempt of an activity begin now, and not after its back-off. That also
wakes an activity that has kept failing for a day, and waits for a repair.

TASK is the activity's number, which "reprise why" shows, and "reprise history" prints
after #. If the activity is neither in a back-off nor quarantined, the call is refused
(exit code 5), and the error says what it does instead.

Without TASK, it tries an orchestration or an entity again that is quarantined because its code
may end the process. If the cause is still there, that ends a process again.

The filters must include --waits-for activity:NAME.`,
		Example: `  reprise retry order-42 3
  reprise retry --waits-for activity:card.charge`,
		Args: m.orID(taskOrHeld(func(history.InstanceID) bool { return true }), cli.NoArguments),
	}
	t.Flags(cmd)
	m.flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		if len(args) == 0 {
			return m.change(ctx, p, c, &t, client.Change{Action: history.RetryNow})
		}
		task, err := taskOf(args)
		if err != nil {
			return err
		}
		id := history.InstanceID(args[0])
		if !m.dryRun && task == history.NoID {
			err := c.RetryHeld(ctx, id)
			if errors.Is(err, client.ErrStale) && !id.IsEntity() {
				return cli.Usage(`give the number of an activity, which "reprise why" shows as its task; the orchestrator of %q itself is not quarantined`, id)
			}
			return err
		}
		if !m.dryRun {
			return c.RetryNow(ctx, id, task)
		}
		preview, err := c.PreviewRetry(ctx, id, task)
		if err != nil {
			return err
		}
		return showPreview(p, &t, preview)
	})
	return cmd
}

// ResolveCommand returns "reprise resolve".
func ResolveCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var m many
	var message string
	cmd := &cobra.Command{
		Use:   "resolve (ID TASK | FILTERS) (--result JSON | --failure TEXT)",
		Short: "Give an activity a result or a failure by hand",
		Long: `Give a pending activity a result or a failure by hand, as if its function had returned it.

TASK is the activity's number, which "reprise history" prints after #. The activity may
run, or wait for anything. An attempt that runs is canceled, and its result is ignored.
A failure is final: there is no other attempt. The call is refused (exit code 5) if the
activity has ended. If the result does not fit its type, the step waits for another one,
and "reprise why" says so.

With the ID of an entity and no TASK, it does the same with the next operation of an
entity that is quarantined because its code may end the process, or that waits because
no code runs the operation, as after a typo. The state stays as it is.

The filters must include --waits-for activity:NAME. They resolve only the activities with
this name that have failed, and wait for their next attempt or for a repair.`,
		Example: `  reprise resolve order-42 3 --result '{"Text":"paid by transfer"}'
  reprise resolve order-42 3 --failure "the bank has closed the account"
  reprise resolve --waits-for activity:mail.send --failure "the provider is gone"`,
		Args: m.orID(taskOrHeld(history.InstanceID.IsEntity), cli.NoArguments),
	}
	t.Flags(cmd)
	result := p.InputFlag(cmd, "result", "what the activity returns; null for nothing")
	cmd.Flags().StringVar(&message, "failure", "", "`text` of the error with which the activity fails")
	m.flags(cmd) // it leaves the flag --failure as it is
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		failed := cmd.Flags().Changed("failure")
		switch {
		case failed == cmd.Flags().Changed("result"):
			return cli.Usage("resolve needs either --result or --failure")
		case failed && message == "":
			return cli.Usage("--failure is empty; it has to say what went wrong")
		}
		payload, err := result()
		if err != nil {
			return err
		}
		if len(args) == 0 {
			return m.change(ctx, p, c, &t, client.Change{Action: history.Resolve, Data: history.JSONPayload(payload), Reason: message})
		}
		id := history.InstanceID(args[0])
		task, err := taskOf(args)
		if err != nil {
			return err
		}
		outcome := api.ResolveParams{TaskParams: api.TaskParams{ID: id, Task: &task}, Result: api.Value(payload), NoResult: !failed && payload == nil}
		if failed {
			outcome.Result, outcome.Failure = nil, &history.Failure{Type: "error", Message: message}
		}
		if !m.dryRun {
			_, err := client.Do(ctx, c, api.ResolveActivity, outcome)
			return err
		}
		preview, err := client.Do(ctx, c, api.PreviewResolve, outcome)
		if err != nil {
			return err
		}
		return showPreview(p, &t, preview)
	})
	return cmd
}

// taskOrHeld is like oneTask, but also takes an instance alone if that may be held.
func taskOrHeld(mayBeHeld func(history.InstanceID) bool) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 || !mayBeHeld(history.InstanceID(args[0])) {
			return oneTask(cmd, args)
		}
		if id := history.InstanceID(args[0]); id.IsEntity() {
			return history.ValidateEntityID(id)
		}
		return cli.OneID(cmd, args)
	}
}

// taskOf returns the activity that the arguments name, or [history.NoID].
func taskOf(args []string) (int32, error) {
	if len(args) == 1 {
		return history.NoID, nil
	}
	return parseTask(args[1])
}

// oneTask checks the arguments of a command that takes an instance and one of its activities.
func oneTask(cmd *cobra.Command, args []string) error {
	if len(args) != 2 {
		return errors.New(`want an instance ID and the number of an activity, which "reprise why ID" shows as its task`)
	}
	if err := cli.OneID(cmd, args[:1]); err != nil {
		return err
	}
	_, err := parseTask(args[1])
	return err
}

// parseTask reads the number of an activity, with or without the # that "reprise history" prints.
func parseTask(text string) (int32, error) {
	n, err := parse.Int[int32](strings.TrimPrefix(text, "#"))
	if err != nil || n < 0 {
		return 0, fmt.Errorf("%q is not the number of an activity; \"reprise history\" prints it after #", text)
	}
	return n, nil
}
