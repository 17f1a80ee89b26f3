package console

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/bulkview"
	"github.com/reprise-run/reprise/internal/rewindways"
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

// Choices names the point and the decisions of a rewind.
func (j job) Choices() string { return rewindways.Choices(j.Undone, j.Guard) }

// Explained reports whether the plans cover all its failures.
func (j job) Explained() bool { return int64(len(j.Plans)) == j.Failed }

// planJob plans a change of all instances that fit a filter.
func planJob(ctx context.Context, v *visit) (*plan, error) {
	filter, err := parseFilter(v.query)
	if err != nil {
		return nil, err
	}
	if _, err := v.readGuard(); err != nil {
		return nil, inputError{err}
	}
	if len(filterQuery(filter)) == 0 {
		return nil, badInput("choose an instance, or set at least one filter")
	}
	p, change := planChange(v, "all that match", v.Select("instances", filter))
	fitting, err := change.Fitting(filter)
	if err != nil && (change.Action == history.Rewind || change.Action == history.Fork) && !change.HasPoint() && change.Validate() == nil {
		p.askForPoint(v)
	}
	if p.Asks {
		return p, nil
	}
	if err != nil {
		return nil, inputError{err}
	}
	selects := describeFilter(fitting)
	// These bounds stay out of the links: one may lead to a change that takes other statuses.
	if fitting.Created.To.IsZero() { // instances that begin from now on must not change the number
		fitting.Created.To = v.form.opened
	}
	if !change.OnlyDecides(fitting) && !change.Fits(history.Running) && change.Fits(history.Failed) && fitting.Completed.To.IsZero() { // nor runs that end from now on
		fitting.Completed.To = v.form.opened
	}
	job, err := client.Do(ctx, v.client, api.PreviewJob, api.JobPreviewParams{
		JobParams: api.JobParams{Filter: fitting, Change: change, AnyNumber: true},
	})
	if err != nil {
		return nil, err
	}
	n := job.Matched
	p.Subject, p.Seen = count(job.Changes(), "instance"), fmt.Sprint(n, " ", job.Skipped)
	p.Consequences = slices.Insert(job.Consequences, 0, fmt.Sprintf("Changes %s with %s.", p.Subject, selects))
	if job.Rewinds != nil {
		p.showRewinds(v, job, change)
	}
	if n == 0 {
		p.Refusal = sentence(bulkview.NothingFits(ctx, v.client, fitting))
	}
	p.do = func() (string, error) {
		_, _, err := v.client.StartJob(ctx, fitting, change, client.Exactly(int(n)))
		return v.To("jobs"), err
	}
	return p, nil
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
