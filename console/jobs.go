package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/actions"
)

// job is a row of the newest jobs.
type job struct{ client.Job }

func loadJobs(ctx context.Context, v *visit) (any, error) {
	var newest []job
	for j, err := range v.client.Jobs(ctx) {
		if err != nil || len(newest) == pageRows {
			return newest, err
		}
		newest = append(newest, job{j})
	}
	return newest, nil
}

func (j job) Selects() string { return describeFilter(j.Filter) }
func (j job) Handled() int64  { return j.Done + j.Skipped + j.Failed }

// Explained reports whether the plans cover all its failures.
func (j job) Explained() bool { return int64(len(j.Plans)) == j.Failed }

// planJob plans a change of all instances that fit a filter.
func planJob(ctx context.Context, v *visit) (*plan, error) {
	filter, err := parseFilter(v.query)
	if err != nil {
		return nil, err
	}
	if len(filterQuery(filter)) == 0 {
		return nil, badInput("choose an instance, or set at least one filter")
	}
	p, change := planChange(v, "all that match", v.Select("instances", filter))
	if p.Asks {
		return p, nil
	}
	fitting, err := change.Fitting(filter)
	if err != nil {
		return nil, inputError{err}
	}
	selects := describeFilter(fitting)
	if fitting.Created.To.IsZero() { // instances that begin from now on must not change the number
		fitting.Created.To = time.Now()
		v.query.Set("created-before", iso(fitting.Created.To))
	}
	deciding := decides(change.Action, fitting)
	if !deciding && !change.Fits(history.Running) && change.Fits(history.Failed) && fitting.Completed.To.IsZero() { // nor runs that end from now on
		fitting.Completed.To = time.Now()
		v.query.Set("completed-before", iso(fitting.Completed.To))
	}
	job, err := client.Do(ctx, v.client, api.PreviewJob, api.JobPreviewParams{
		JobParams: api.JobParams{Filter: fitting, Change: change, AnyNumber: true, AllowRepeats: true},
	})
	if err != nil {
		return nil, err
	}
	n := job.Matched
	p.Subject, p.Seen = count(n, "instance"), fmt.Sprint(n)
	p.Consequences = []string{
		fmt.Sprintf("Changes %s with %s.", p.Subject, selects), actions.Of(change.Action).Effect,
		"Runs as a job in the cluster, also if you close this page. You can stop it, but not undo it.",
	}
	switch {
	case deciding:
		p.Consequences[1] = "They do not go back again. They get your decisions, and their code is tried again."
	case change.Recursive:
		p.Consequences = append(p.Consequences, "The number leaves out their children, which are changed even if they do not match.")
	case change.Action == history.Restart && !change.NewIDs:
		p.Consequences = append(p.Consequences, "The new runs replace the old ones, whose results and histories are deleted.")
	}
	if change.Action == history.Rewind && !deciding && n <= maxExplained {
		failures, err := v.client.CountBy(ctx, fitting, client.ByFailure)
		if err != nil {
			return nil, err
		}
		p.Consequences = slices.Insert(p.Consequences, 1, describeFailures(failures)...)
	}
	if job.Rewinds != nil {
		p.showRewinds(v, job, change)
	}
	if job.Skipped > 0 {
		p.Consequences = append(p.Consequences, fmt.Sprintf("The job skips %s of them, which are not parked for a panic.", number(job.Skipped)))
	}
	if n == 0 {
		p.Refusal = fmt.Sprintf("There is no instance with %s.", selects)
	}
	p.do = func() (string, error) {
		_, _, err := v.client.StartJob(ctx, fitting, change, client.Exactly(int(n)), client.RepeatAllSteps()) // the dialog has said so
		return v.To("jobs"), err
	}
	return p, nil
}

// maxExplained is for how many instances a dialog reads why they have failed.
const maxExplained = 10_000

// describeFailures names the most frequent failures. A repair may have removed only one of them.
func describeFailures(counts map[string]int64) (lines []string) {
	byCount := func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) }
	for i, failure := range slices.SortedFunc(maps.Keys(counts), byCount) {
		if i == 5 {
			return append(lines, fmt.Sprintf("The rest have %s.", count(len(counts)-i, "other failure")))
		}
		lines = append(lines, fmt.Sprintf("%s failed with: %s", number(counts[failure]), failure))
	}
	return lines
}

func planStopJob(ctx context.Context, v *visit) (*plan, error) {
	j, err := v.client.Job(ctx, v.Get("job"))
	p := &plan{Verb: "Stop", Subject: "the job", Back: v.To("jobs")}
	p.Consequences = []string{fmt.Sprintf("The job has changed %s of %s. These stay changed.", number(j.Done), count(j.Matched, "instance"))}
	if j.Status.Ended() {
		p.Refusal = "The job has ended."
	}
	p.do = func() (string, error) { return p.Back, v.client.CancelJob(ctx, j.ID) }
	return p, err
}
