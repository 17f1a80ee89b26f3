package instances

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// RewindCommand returns "reprise rewind".
func RewindCommand(p *cli.Program) *cobra.Command {
	return rewindCommand(p, &cobra.Command{
		Use:   "rewind ID | rewind FILTERS",
		Short: "Run an orchestration again from its failure, or from any step",
		Long: `Let an orchestration that has failed run on from before its failure. Results stay:
only the activities and sub-orchestrations that failed run again. Use it when the
reason for the failure is gone, for example after you have deployed a fix.

To repair a wrong result, name a step with --from. The run may have any status, and keeps
its ID. If the step has succeeded, it runs again with a new idempotency key. Events and
updates that came after it need --deliver or --drop. With filters, runs without that step
are skipped.

--dry-run shows the plan: each step is kept, runs again, or needs your decision.

If the code now skips a step that has already run, or changes its input, the run parks.
Then deploy a fix, or rewind it again with a decision: --keep-failure, --keep-result,
--run-again or --ignore. You can give several. A decision applies to all steps with that
name, also in sub-orchestrations. For a single step, give its number in the plan instead;
--keep-result needs a name.

If a saga has undone steps, you must choose: --undone redo runs them again with new
idempotency keys. --undone keep keeps their results, after you have restored their effects
by hand. Do not redo a step that has a key of its own, such as the order number: the
service would ignore it as a duplicate.

After the rewind, the command waits a moment. It says whether the run goes on, has
ended or needs a decision (exit code 8), or that this is not known yet. An end gives exit
code 1, unless the run has completed, or has finished the cleanup of its cancellation.
With -o json, "outcome" is goes-on, ended, needs-decision or unknown.
Only "reprise wait" waits for the end.`,
		Example: `  reprise rewind order-42 --dry-run
  reprise rewind order-42
  reprise rewind order-42 --keep-failure card.charge
  reprise rewind --release v2 --from ask --drop approved --dry-run
  reprise rewind --waits-for decision --name order --ignore mail.send`,
	})
}

// rewindCommand completes rewind, restart or fork. They differ in the choices that they take.
func rewindCommand(p *cli.Program, cmd *cobra.Command) *cobra.Command {
	var m many
	r, flags := rewind{p: p, t: &cli.Target{}, change: client.Change{Action: history.Action(cmd.Name())}}, cmd.Flags()
	cmd.Args = m.orID(cli.OneID, cli.NoArguments)
	r.t.Flags(cmd)
	m.flags(cmd)
	repeats := flags.Bool("allow-repeats", false, "go on even if a step may act twice")
	names := rewindways.GuardNames()
	switch r.change.Action {
	case history.Rewind:
		flags.StringVar(&r.change.Reason, "reason", "", "why; the history shows it")
		flags.DurationVar(&r.patience, "observe", 3*time.Second, "how long to wait for the outcome of the rewind; 0: not at all")
	case history.Restart:
		names = nil
		flags.StringVar((*string)(&r.as), "id", "", "`ID` of the new instance (default: that of the old one)")
		flags.BoolVar(&r.change.NewIDs, "new-id", false, "give the new instance a generated ID")
	case history.Fork:
		names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "from") && name != string(history.Redo) })
		flags.StringVar((*string)(&r.as), "id", "", "`ID` of the fork (default: a generated one)")
		flags.IntVar(&r.event, "event", 0, "the `position` of the last event that the fork gets")
	}
	if len(names) > 0 {
		flags.StringVar((*string)(&r.change.Undone), "undone", "", "the `choice` for steps that a saga has undone: redo or keep (default: refuse)")
	}
	guard := guardFlags(cmd, names)
	cmd.RunE = r.t.Asks(func(ctx context.Context, c *client.Client, args []string) (err error) {
		if r.c = c; *repeats {
			r.change.Undone = r.change.Undone.AllowRepeats()
		}
		if r.change.Guard, err = guard(); err != nil {
			return cli.Usage("%w", err)
		}
		switch err := r.checkFlags(cmd, args); {
		case err != nil:
			return err
		case len(args) == 0:
			if r.change.Action == history.Rewind {
				m.watchJob = r.watchJob
			}
			return m.change(ctx, p, c, r.t, r.change)
		case m.dryRun:
			return r.preview(ctx, history.InstanceID(args[0]))
		}
		return r.run(ctx, history.InstanceID(args[0]))
	})
	return cmd
}

// checkFlags refuses flags that do not go together, and makes --event the point.
func (r *rewind) checkFlags(cmd *cobra.Command, args []string) error {
	hasID, hasEvent := cmd.Flags().Changed("id"), cmd.Flags().Changed("event")
	switch err := r.change.Undone.Validate(); {
	case err != nil:
		return cli.Usage("--undone: %w", err)
	case r.patience < 0:
		return cli.Usage("--observe %v is negative", r.patience)
	case hasID && r.change.NewIDs:
		return cli.Usage("--id and --new-id do not go together")
	case len(args) == 0 && (hasID || hasEvent):
		return cli.Usage("--id and --event are for one instance; with filters, restart takes --new-id, and fork takes --from")
	case r.change.Action == history.Fork && (hasEvent == r.change.HasPoint() || hasEvent && r.event < 1):
		if len(args) == 0 {
			return cli.Usage("want --from STEP")
		}
		return cli.Usage(`want either --from STEP or --event N, from 1; "%s" shows the steps, and the position of each event`, r.p.Hint(r.c, "history", args[0]))
	case hasEvent:
		r.change.Guard.From, r.change.Guard.Pick = strconv.Itoa(r.event), history.PickEvent
	}
	if hasID {
		return history.ValidateOrchestrationID(r.as)
	}
	return nil
}

// guardFlags adds the flags for a point and for decisions. The result reads them.
func guardFlags(cmd *cobra.Command, names []string) func() (*history.Guard, error) {
	given, withParents := make(map[string]*[]string), false
	for _, name := range names {
		if help := choiceHelp[history.Choice(name)]; name == rewindways.WithParents {
			cmd.Flags().BoolVar(&withParents, name, false, help)
		} else {
			given[name] = cmd.Flags().StringArray(name, nil, help)
		}
	}
	return func() (*history.Guard, error) {
		given[rewindways.WithParents] = &[]string{strconv.FormatBool(withParents)}
		return rewindways.ReadGuard(func(name string) []string { return *cmp.Or(given[name], new([]string)) }, "--")
	}
}

var choiceHelp = map[history.Choice]string{
	"from":                 "go back to this `step` or expired wait: its number in the plan, or its name",
	"from-first":           "go back to the first step with this `name`",
	"from-last":            "go back to the last step with this `name`",
	"from-release":         "go back to the first step that this `release` has run",
	rewindways.WithParents: "rewind the runs above a sub-orchestration, too, so that they get its new result",
	history.RunAgain:       "let the failed steps with this `name` or number run, although a later step may have replaced them",
	history.KeepFailure:    "give the code the old failure of the steps with this `name` or number",
	history.KeepResult:     "give the code the old result of the steps with this `name`, even for another input",
	history.Ignore:         "go on, whatever becomes of the steps with this `name` or number: the failed and new steps that wait for them run, and with another input they act twice",
	history.Redo:           "run the steps with this `name` or number again with new keys, although they have succeeded",
	history.Deliver:        "let the events and updates with this `name`, or those in such sub-orchestrations, count although they came after a step that is redone",
	history.Drop:           "drop the events and updates with this `name` that came after a step that is redone",
}

// rewind is one use of the command.
type rewind struct {
	p        *cli.Program
	c        *client.Client
	t        *cli.Target
	change   client.Change
	patience time.Duration
	as       history.InstanceID // of a restart or a fork
	event    int                // of a fork
}

func (r rewind) plan(ctx context.Context, id history.InstanceID, change client.Change) (history.Preview, error) {
	return client.Do(ctx, r.c, api.PreviewChange, api.PreviewParams{ID: id, Change: change, NewID: r.as})
}

func (r rewind) preview(ctx context.Context, id history.InstanceID) error {
	preview, err := r.plan(ctx, id, r.change)
	if err != nil {
		return err
	}
	if preview.Plan != nil {
		warnUnused(r.p, preview.Plan.Unused)
	}
	return showPreviewWith(r.p, r.t, id, preview, r.choices(id, preview.Plan))
}

// run changes one orchestration.
func (r rewind) run(ctx context.Context, id history.InstanceID) error {
	if r.change.Action != history.Rewind {
		return r.explain(ctx, id, r.startAnew(ctx, id))
	}
	var top history.InstanceID
	if g := r.change.Guard; len(g.Decisions) > 0 || g.WithParents { // only the plan from before tells which apply, and which run is the top
		switch preview, err := r.plan(ctx, id, r.change); {
		case errors.Is(err, client.ErrUnavailable):
			return err
		case err != nil && !errors.Is(err, client.ErrNotFound):
			r.p.Note("could not check the names in the decisions: %v", err)
		case preview.Plan != nil:
			top = preview.Top
			warnUnused(r.p, preview.Plan.Unused)
		}
	}
	if err := r.c.RewindWith(ctx, id, client.RewindOptions{Reason: r.change.Reason, Undone: r.change.Undone, Guard: r.change.Guard}); err != nil {
		return r.explain(ctx, id, err)
	}
	return r.report(ctx, cmp.Or(top, id))
}

// explain returns the error of a change. For a refusal, it first shows the plan and the choices, if it can read them.
func (r rewind) explain(ctx context.Context, id history.InstanceID, err error) error {
	if !errors.Is(err, client.ErrRefused) {
		return err
	}
	switch preview, _ := r.plan(ctx, id, r.change); {
	case preview.Plan == nil || !rewindways.Refused(preview):
	case r.t.Output == "json":
		return errors.Join(err, r.p.PrintJSON(preview))
	default:
		cli.Printf(r.p.Stderr, "%s%s\n", planText(id, preview.Plan), r.choices(id, preview.Plan))
	}
	return err
}

// choices lists the commands that overcome a refusal, or that decide for the steps of a plan.
func (r rewind) choices(id history.InstanceID, plan *history.Plan) (text cli.Layout) {
	if plan == nil || r.t.Output == "json" {
		return ""
	}
	if above := rewindways.Above(id, plan); above != nil {
		text = cli.Sprintf("\n%s:\n    %s\n", rewindways.AboveText(above), r.p.Hint(r.c, "why", string(above.Instance)))
	}
	if plan.Guarded && plan.Has(history.ObjectionImpossible) {
		r.p.Note("a restart repeats all steps with new idempotency keys; if that would pay twice, finish the work by hand")
	}
	if plan.Point == history.PointMissing && len(plan.Steps) > 0 {
		r.p.Note("to run a step again, give its number or its name to --from")
	}
	return text + r.ways(id, r.change, plan)
}

// printEvent prints the line of an event. Before a rewind, it prints the steps that this has taken out of the history.
func printEvent(p *cli.Program, position int, e history.Event) error {
	note, err := e.Note()
	if err != nil {
		return err
	}
	line := func(position string, e history.Event, text string) {
		if err == nil {
			err = cli.Printf(p.Stdout, "%4s  %s  %s\n", position, cli.ShownTime(e.Time), text)
		}
	}
	const before = "before the rewind: "
	if note.MoreRemoved > 0 {
		line("-", e, fmt.Sprintf("%s%d steps for which there was no room", before, note.MoreRemoved))
	}
	for _, s := range note.Removed {
		if line("-", s.Event, before+history.Describe(s.Event)+cli.Suffix(", to undo ", s.Undoes)); s.Outcome != nil {
			line("-", *s.Outcome, before+history.Describe(*s.Outcome))
		}
	}
	text := history.Describe(e)
	if history.EditionOf(e.Body) > 0 { // it is stored as a patch, but the user has written none
		text = fmt.Sprintf("#%d RulesRecorded", e.ID)
	}
	line(fmt.Sprint(position), e, text+cli.Suffix(" undone=", string(note.Undone))+cli.Suffix(" ", rewindways.Choices("", note.Guard)))
	return err
}
