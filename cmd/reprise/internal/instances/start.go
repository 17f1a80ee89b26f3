package instances

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/ended"
	"github.com/reprise-run/reprise/internal/parse"
)

// StartCommand returns "reprise start".
func StartCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var id, version, event string
	var exists existing
	var queue cli.QueueFlags
	var wait bool
	var within time.Duration
	var at string
	var tags []string
	many := manyStarts{}
	cmd := &cobra.Command{
		Use:   "start NAME",
		Short: "Start an orchestration, and print its ID or, with --wait, its output",
		Long: `Start the orchestration NAME, and print the ID of the new instance. With --wait, wait
for the end, and print only the output, as JSON.

If a run has the ID, or has had it and was not purged by hand, the start is refused (exit
code 5), unless one of these flags is given:

  --once                use that run if it is one of NAME with the same input, and still exists
  --replace STATUS,...  replace it if it has one of these statuses; a live one is terminated first

You can combine them: --once --replace Failed tries a failed order again, and otherwise returns
the first result. With --once or --raise, a run of another orchestrator is never replaced.

With --inputs, start an instance for each line of a file, which is its input as JSON. The ID
of an instance is the --id-prefix and a hash of NAME and its input. So the command can be
repeated, also with an edited file: it starts only what is missing. To run an input again,
choose another prefix. The file can also be a pipe, - for standard input, or one
JSON array over several lines, whose items are the inputs.

With --raise, send an event to the open run with the --id, or else start a run whose first
turn sees it. That is one atomic call. Add --replace Completed to start the next run after
the end. To replace other runs deletes their failure, and drops the events that they have accepted
and not handled. Rewind a failed run instead.

With --queue, the instance is pending until it has a place in that queue. The start is refused
(exit code 5) if nobody has declared the queue, or if it is full and takes no more runs.

If no node or worker runs NAME, the start succeeds with a note on standard error. The
instance waits until a worker or a node with the code connects.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return fmt.Errorf("want the name of one orchestration, got %d arguments", len(args))
			}
			return nil
		},
	}
	t.Flags(cmd)
	f := cmd.Flags()
	f.StringVar(&id, "id", "", "`ID` of the instance (default random)")
	exists.flags(f)
	queue.Flags(f)
	input := p.InputFlag(cmd, "input", "input")
	f.StringVar(&version, "version", "", "version of the orchestration")
	f.DurationVar(&within, "cancel-after", 0, "cancel the orchestration if it runs for longer than this")
	f.StringVar(&at, "at", "", "start the code at this `TIME`, such as 2027-01-31 or \"2027-01-31 08:00\", or after a time such as 2h or 7d")
	f.StringArrayVar(&tags, "tag", nil, "`NAME=VALUE` of a tag; can be repeated")
	f.StringVar(&many.file, "inputs", "", "start an instance for each line of this `FILE.jsonl`")
	f.StringVar(&many.prefix, "id-prefix", "", "with --inputs: how the `IDs` begin")
	f.StringVar(&event, "raise", "", "raise this `EVENT`, and start a run only if none is open")
	data := p.InputFlag(cmd, "data", "with --raise: data of the event")
	sender := messageIDFlag(cmd)
	f.BoolVar(&wait, "wait", false, "wait for the end and print the output")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		if err := checkRaiseFlags(cmd); err != nil {
			return err
		}
		eventData, err := data()
		if err != nil {
			return err
		}
		payload, err := input()
		if err != nil {
			return err
		}
		if args[0] == "" {
			return cli.Usage("the name of the orchestration is empty")
		}
		options := []client.StartOption{client.WithVersion(version)}
		entry, err := queue.Entry(f)
		if err != nil {
			return err
		}
		if entry != nil {
			options = append(options, client.InQueueNamed(entry.Queue, entry.Key), client.WithPriority(entry.Priority))
		}
		if len(tags) > 0 {
			named, err := cli.TagsOf(tags)
			if err != nil {
				return err
			}
			options = append(options, client.WithTags(named))
		}
		if f.Changed("at") {
			from, err := parse.Future(at, time.Now())
			if err != nil {
				return cli.Usage("--at is no time for a start: %w", err)
			}
			options = append(options, client.WithStartAt(from))
		}
		if f.Changed("cancel-after") {
			if within <= 0 {
				return cli.Usage("--cancel-after is %v; it must be above 0", within)
			}
			options = append(options, client.WithTimeout(within))
		}
		if f.Changed("inputs") {
			for _, single := range []string{"input", "id", "wait", "once", "replace"} {
				if f.Changed(single) {
					return cli.Usage("--inputs and --%s do not go together", single)
				}
			}
			many.name, many.options = args[0], options
			return many.run(ctx, p, c, t.Output)
		}
		if f.Changed("id-prefix") {
			return cli.Usage("--id-prefix needs --inputs; use --id for a single instance")
		}
		if f.Changed("id") {
			if err := history.ValidateOrchestrationID(history.InstanceID(id)); err != nil {
				return err
			}
			options = append(options, client.WithID(history.InstanceID(id)))
		}
		ifExists, err := exists.options(f, history.InstanceID(id))
		if err != nil {
			return err
		}
		if len(ifExists) > 0 && !f.Changed("id") {
			p.Note("without --id, each start makes a new instance; --replace has no effect")
		}
		var started client.Handle[reprise.Raw]
		code, options := reprise.NewOrchestrator[reprise.Raw, reprise.Raw](args[0]), append(options, ifExists...)
		if f.Changed("raise") {
			started, err = client.RunAndRaise(ctx, sender(c), code, reprise.Raw(payload), reprise.NewEvent[reprise.Raw](event), reprise.Raw(eventData), options...)
		} else {
			started, err = client.Run(ctx, c, code, reprise.Raw(payload), options...)
		}
		if old := new(client.ExistsError); errors.Is(err, client.ErrEnded) && errors.As(err, &old) {
			advice := ended.Advice(old.Instance.Status, `"reprise rewind"`, "--replace "+old.Instance.Status.String())
			return &cli.AnswerError{Text: fmt.Sprintf("start %q with %q: the instance has ended: %s", id, event, advice)}
		}
		if err != nil {
			return withQueueHint(p, c, entry, withFlags(err))
		}
		noteUnbound(ctx, p, c, args[0], "the start has succeeded, and the run waits")
		if !wait {
			return p.PrintID(started.ID())
		}
		return printOutcome(ctx, p, started.Client(), started.ID())
	})
	return cmd
}

// withQueueHint adds the next step to the refusal of a queue, whose own text is stored in histories.
func withQueueHint(p *cli.Program, c *client.Client, entry *history.QueueEntry, err error) error {
	switch {
	case entry == nil:
	case errors.Is(err, reprise.ErrNoQueue):
		return fmt.Errorf("%w\nNothing was started. Start the worker that declares the queue, or declare it yourself: %s", err,
			p.HintWith(c, "queue set", []string{entry.Queue}, []string{"--per-key", "N"}))
	case errors.Is(err, reprise.ErrQueueFull):
		return fmt.Errorf("%w\nNothing was started. Try again later, or see the runs and the limits: %s", err,
			p.HintWith(c, "queue show", []string{entry.Queue}, []string{"--key=" + entry.Key}))
	}
	return err
}

// checkRaiseFlags refuses what does not fit a start with an event, or one without.
func checkRaiseFlags(cmd *cobra.Command) error {
	switch f := cmd.Flags(); {
	case !f.Changed("raise") && f.Changed("data"):
		return cli.Usage("--data needs --raise; the orchestration gets --input")
	case !f.Changed("raise") && f.Changed("message-id"):
		return cli.Usage("--message-id needs --raise; to repeat a start safely, use --id and --once")
	case f.Changed("raise") && !f.Changed("id"):
		return cli.Usage("--raise needs --id")
	case f.Lookup("input").Value.String() == "-" && f.Lookup("data").Value.String() == "-":
		return cli.Usage("--input and --data cannot both read standard input")
	}
	return nil
}

// noteUnbound writes a note if no node or worker runs an orchestration, and who waits then. That may be intended, or
// a typing error.
func noteUnbound(ctx context.Context, p *cli.Program, c *client.Client, name, waits string) {
	d, err := c.Cluster(ctx)
	if err != nil {
		return // the start itself says what is wrong, or has succeeded
	}
	p.NoteUnboundIn(ctx, c, d, name, waits)
}

// printOutcome waits for the end and prints the output. It returns an error if the
// orchestration did not complete.
func printOutcome(ctx context.Context, p *cli.Program, c *client.Client, id history.InstanceID) error {
	stop := noteParks(ctx, p, c, id)
	in, err := c.Wait(ctx, id)
	if stop(); err != nil {
		return stillWaiting(ctx, c, id, err)
	}
	if err := c.Outcome(in); err != nil {
		return err
	}
	return p.PrintPayload(in.Output)
}

// lastLook limits the request for the status after --timeout has passed.
const lastLook = 2 * time.Second

// stillWaiting adds what the instance waits for to the error of a wait that timed out.
func stillWaiting(ctx context.Context, c *client.Client, id history.InstanceID, err error) error {
	if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, client.ErrUnavailable) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastLook)
	defer cancel()
	in, statusErr := c.Status(ctx, id)
	if statusErr != nil || len(in.Waiting) == 0 {
		return err
	}
	waits, _ := waitsOf(in)
	return fmt.Errorf("%w; the run waits for %s", err, strings.Join(waits, ", and for "))
}
