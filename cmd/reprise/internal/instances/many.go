package instances

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/actions"
	"github.com/reprise-run/reprise/internal/bulkview"
	"github.com/reprise-run/reprise/internal/chans"
)

// many are the flags of commands that change one orchestration, or all that fit a filter.
type many struct {
	filterFlags
	consent cli.Confirmation
	dryRun  bool
	expect  int
	expects bool // also if expect is 0
	// watchJob is called before a job. Its result reports what has become of the orchestrations. It may be nil.
	watchJob func(context.Context, client.Filter) func(client.Job) error
}

// manyHelp explains the flags at the end of a command's help.
const manyHelp = `

With an ID, --dry-run says what the command would do. If it is not possible or would change
nothing, --dry-run says why (exit code 5).

With filters instead of an ID, the command changes all orchestrations that fit them and were
created before the command. --dry-run shows them first. It asks before it deletes, ends or repeats any, and
before it changes more than 100. A script gives --yes, or their exact number with --expect. The work goes on in
the cluster if you press Ctrl-C; see "reprise job".`

func (m *many) flags(cmd *cobra.Command) {
	m.filterFlags.flags(cmd)
	cmd.Flags().BoolVar(&m.dryRun, "dry-run", false, "only show what would happen")
	m.consent.Flag(cmd)
	cmd.Flags().IntVar(&m.expect, "expect", 0, "with filters: change exactly `N` orchestrations, or none")
	cmd.Long += manyHelp
}

// orID returns the check for the arguments of a command. With filters it has those in filtered, and
// otherwise one takes them.
func (m *many) orID(one, filtered cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		m.expects = cmd.Flags().Changed("expect")
		if filters := cli.Given(m.all); len(filters) > 0 {
			for _, f := range filters { // perhaps from a variable that is not set
				if text := f.Value.String(); text == "" || text == "[]" {
					return fmt.Errorf("--%s is empty; give it a value, or leave it out", f.Name)
				}
				if f.Name == "top-level" && !m.topLevel {
					return errors.New("--top-level=false selects everything; leave it out")
				}
			}
			if filtered(cmd, args) != nil {
				return fmt.Errorf("want %q, got %q with --%s", cmd.Use, args, filters[0].Name)
			}
			return nil
		}
		if m.consent.Yes || m.expects {
			return errors.New("--yes and --expect are for filters, such as --status failed")
		}
		if len(args) == 0 {
			return fmt.Errorf("want %q, got no arguments; a filter is, for example, --id-prefix monday-", cmd.Use)
		}
		return one(cmd, args)
	}
}

// reasonedCommand completes a command that changes one orchestration, or all that fit filters, and takes
// nothing but a reason. one changes one orchestration.
func reasonedCommand(p *cli.Program, cmd *cobra.Command, reasonHelp string, one func(c *client.Client, ctx context.Context, id history.InstanceID, reason string) error) *cobra.Command {
	var t cli.Target
	var m many
	var reason string
	if cmd.Args == nil {
		cmd.Args = cli.OneID
	}
	cmd.Args = m.orID(cmd.Args, cli.NoArguments)
	t.Flags(cmd)
	m.flags(cmd)
	cmd.Flags().StringVar(&reason, "reason", "", reasonHelp)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		change := client.Change{Action: history.Action(cmd.Name()), Reason: reason}
		if recursive := cmd.Flags().Lookup("recursive"); recursive != nil {
			change.WithoutChildren = recursive.Value.String() == "false"
		}
		if len(args) == 0 {
			return m.change(ctx, p, c, &t, change)
		}
		if m.dryRun {
			return previewOne(ctx, p, c, &t, args[0], change)
		}
		return one(c, ctx, history.InstanceID(args[0]), reason)
	})
	return cmd
}

// change changes all orchestrations that fit the filters, and waits until that is done.
func (m *many) change(ctx context.Context, p *cli.Program, c *client.Client, t *cli.Target, change client.Change) error {
	filter, err := m.filter(time.Now())
	if err != nil {
		return err
	}
	if filter, err = change.Fitting(filter); err != nil {
		return cli.Usage("%w", err)
	}
	if m.dryRun {
		return m.preview(ctx, p, c, t, filter, change)
	}
	lost := ""
	if change.Action == history.Purge { // nothing can show them afterwards
		counts, err := c.CountBy(ctx, filter, client.ByStatus)
		if err != nil {
			return err
		}
		lost = cli.Suffix(": ", bulkview.CountsText(counts))
		job, err := previewJob(ctx, c, filter, change, 0)
		if err != nil {
			return err
		}
		noteConsequences(p, job)
	}
	if actions.Of(change.Action).Rewinds {
		if err := checkPlans(ctx, p, c, filter, change); err != nil {
			return err
		}
	}
	confirmed, err := m.confirm(ctx, p, c, &filter, change.Action, lost)
	if err != nil {
		return err
	}
	var report func(client.Job) error
	if m.watchJob != nil {
		report = m.watchJob(ctx, filter)
	}
	id, matched, err := c.StartJob(ctx, filter, change, confirmed)
	if errors.Is(err, client.ErrUnconfirmed) {
		return fmt.Errorf("%w; look at them with --dry-run, and then repeat the command with --yes or --expect N", err)
	}
	if err != nil {
		return err
	}
	if matched == 0 {
		p.Note("%s", bulkview.NothingFits(ctx, c, filter))
	}
	p.Note("job %s: %s %d orchestrations%s", id, change.Action, matched, lost)
	job, err := awaitJob(ctx, p, c, id)
	if err != nil {
		return fmt.Errorf("the job goes on in the cluster; \"%s\" says how far it is: %w", p.Hint(c, "job show", id), err)
	}
	if t.Output == "json" {
		err = p.PrintJSON(jobJSONOf(job))
	} else {
		err = printJob(p, job)
	}
	var after error
	if err == nil && report != nil {
		if after = report(job); after != nil && job.Status != history.Completed {
			p.PrintError(after) // the exit code is that of the job
		}
	}
	switch {
	case err == nil && job.EndedEarly():
		return fmt.Errorf("job %s ended early, after it had changed at least %d of %d orchestrations%s", id, job.Done, job.Matched, cli.Suffix(": ", job.Error))
	case err == nil && job.Failed > 0:
		return fmt.Errorf("job %s: %d of %d orchestrations could not be changed", id, job.Failed, job.Matched)
	}
	return errors.Join(err, after)
}

// maxUnasked is how many orchestrations a harmless action changes without a question.
const maxUnasked = 100

// confirm asks if a job needs that, and returns the option that tells the cluster the answer. Orchestrations that are
// created during the question leave the filter.
func (m *many) confirm(ctx context.Context, p *cli.Program, c *client.Client, f *client.Filter, action history.Action, detail string) (client.JobOption, error) {
	switch {
	case m.expects:
		return client.Exactly(m.expect), nil
	case m.consent.Yes:
		return client.AnyNumber(), nil
	}
	if now := time.Now(); f.Created.To.IsZero() || f.Created.To.After(now) {
		f.Created.To = now
	}
	switch n, err := c.Count(ctx, *f); {
	case err != nil:
		return nil, err
	case n == 0:
		return client.Exactly(0), nil
	case n <= maxUnasked && !actions.Of(action).Danger && !actions.Of(action).Rewinds:
		return client.AnyNumber(), nil
	default:
		return client.AnyNumber(), m.consent.Ask(ctx, p, "%s %s%s", action, counted(n, "orchestration", "orchestrations"), detail)
	}
}

// previewJob asks what a job would do after the person has confirmed it.
func previewJob(ctx context.Context, c *client.Client, f client.Filter, change client.Change, maxPlans int64) (api.JobPreview, error) {
	return client.Do(ctx, c, api.PreviewJob, api.JobPreviewParams{
		JobParams: api.JobParams{Filter: f, All: true, Change: change, AnyNumber: true}, MaxPlans: maxPlans,
	})
}

func noteConsequences(p *cli.Program, job api.JobPreview) {
	if job.Matched > 0 {
		for _, sentence := range job.Consequences {
			p.Note("%s", sentence)
		}
	}
}

// preview shows how many orchestrations fit the filters, and the first ones.
func (m *many) preview(ctx context.Context, p *cli.Program, c *client.Client, t *cli.Target, f client.Filter, change client.Change) error {
	const shown = 20
	action := change.Action
	job, err := previewJob(ctx, c, f, change, math.MaxInt64)
	if err != nil {
		return err
	}
	total := job.Matched
	page, err := readPage(ctx, c, f, shown, nil)
	if err != nil {
		return err
	}
	list := listJSONOf(page)
	list.Refusal, list.Consequences = job.Refusal, job.Consequences
	if list.Sagas = job.Rewinds; job.Rewinds != nil {
		warnUnused(p, job.Rewinds.Unused)
	}
	if t.Output == "json" {
		return cli.WriteJSON(p.Stdout, list, true)
	}
	if total == 0 {
		p.Note("%s", bulkview.NothingFits(ctx, c, f))
	}
	if err := printList(p.Stdout, page.Instances, f, len(f.Where) > 0); err != nil {
		return err
	}
	if changes := job.Changes(); job.Refusal != "" {
		p.Note("%s", job.Refusal)
	} else if changes < total {
		p.Note("would %s %d of the %d orchestrations that match; nothing was changed", action, changes, total)
	} else {
		p.Note("would %s %d orchestrations; nothing was changed", action, changes)
	}
	if n := len(page.Instances); int64(n) < total {
		p.Note("the newest %d are shown; \"%s --limit %d %s\" shows all", n, p.Hint(c, "list"), total, filterText(f))
	}
	noteConsequences(p, job)
	if list.Sagas != nil {
		return printPlans(p, job, change)
	}
	return nil
}

// awaitJob shows the progress of a job until it has ended.
func awaitJob(ctx context.Context, p *cli.Program, c *client.Client, id string) (client.Job, error) {
	bar := cli.NewProgressBar(p.Stderr)
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		job, err := c.Job(ctx, id)
		if err != nil {
			return job, err
		}
		done := min(job.Done+job.Skipped+job.Failed, job.Matched)
		bar.Show(int(done), int(job.Matched), fmt.Sprintf("%d of %d", done, job.Matched))
		if job.Status.Ended() {
			return job, nil
		}
		if !chans.Sleep(ctx, pause) {
			return job, context.Cause(ctx)
		}
	}
}

// oneIDOfAnyKind checks that the only argument is the ID of an orchestration or an entity.
func oneIDOfAnyKind(_ *cobra.Command, args []string) error {
	if len(args) != 1 {
		return fmt.Errorf("want one ID, got %d arguments", len(args))
	}
	if id := history.InstanceID(args[0]); id.IsEntity() {
		return history.ValidateEntityID(id)
	}
	return history.ValidateOrchestrationID(history.InstanceID(args[0]))
}
