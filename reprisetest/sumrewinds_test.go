//go:build long

package reprisetest_test

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
)

// sumRewinds returns the plans in the dry run of a job.
func sumRewinds(ctx context.Context, c *client.Client, f client.Filter, change client.Change) (api.RewindSummary, error) {
	job, err := client.Do(ctx, c, api.PreviewJob, api.JobPreviewParams{JobParams: api.JobParams{Filter: f, Change: change}})
	if err != nil {
		return api.RewindSummary{}, err
	}
	return *job.Rewinds, nil
}
