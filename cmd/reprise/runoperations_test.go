package main

import (
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// bindRuns sets the handlers for orchestrations, entities and jobs.
func (b *backend) bindRuns(h api.Handlers) {
	answers(h, api.ListInstances, listInstances)
	answers(h, api.CountInstances, countInstances)
	answers(h, api.GetOverview, func(api.OverviewParams) (history.Overview, error) { return history.Overview{}, nil })
	answers(h, api.ListWorkers, func(api.None) (api.WorkerList, error) { return api.WorkerList{}, nil })
	api.Bind(h, api.DescribeEntity, b.describeEntity)

	answers(h, api.Terminate, func(p api.TerminateParams) (api.None, error) {
		_, err := b.instance(p.ID)
		return api.None{}, err
	})
	answers(h, api.Suspend, func(p api.SuspendParams) (api.None, error) { return steer(p.ID, p.Reason) })
	answers(h, api.Resume, func(p api.ReasonParams) (api.None, error) { return steer(p.ID, p.Reason) })
	answers(h, api.Restart, restart)
	answers(h, api.Rewind, b.rewind)
	answers(h, api.Fork, b.fork)
	answers(h, api.Purge, b.purge)
	answers(h, api.PreviewChange, func(api.PreviewParams) (history.Preview, error) {
		return history.Preview{Plan: &history.Plan{Guarded: true}}, nil
	})
	b.bindRepairs(h)

	answers(h, api.StartJob, startJob)
	answers(h, api.GetJob, endedJob)
	answers(h, api.PreviewJob, func(p api.JobPreviewParams) (api.JobPreview, error) {
		counts, err := countInstances(api.CountParams{Filter: p.Filter})
		return api.JobPreview{Matched: counts.Groups[""]}, err
	})
}
