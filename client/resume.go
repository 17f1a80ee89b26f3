package client

import (
	"context"

	"github.com/reprise-run/reprise/api"
)

// ErrPaused: the cluster was restored with a pause, and [Client.ResumeCluster] has not been called. Nothing
// was done.
var ErrPaused = api.Errorf(api.CodePaused, "%w: the cluster is paused", ErrRefused)

// ResumeCluster lets a cluster run that was restored with a pause; see [Cluster].Paused. That cannot be undone.
// It changes nothing if the cluster is not paused.
func (c *Client) ResumeCluster(ctx context.Context) error {
	_, err := Do(ctx, c, api.ResumeCluster, api.None{})
	return err
}
