//go:build long

package e2e

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

var looker = reprise.NewOrchestrator[reprise.None, bool]("e2e.looker")

// bindLooker binds an orchestrator that reports whether TryReceive has taken a turn.
func bindLooker(r *reprise.Registry) {
	reprise.Bind(r, looker, func(o *reprise.Orchestration, _ reprise.None) (bool, error) {
		_, _, err := reprise.NewEvent[int]("none").TryReceive(o)
		return o.HistoryLength() > 0, err
	})
}

// useLook returns [client.ErrRefused] if the cluster has recorded no look.
func useLook(ctx context.Context, api *client.Client) error {
	looked, err := client.Execute(ctx, api, looker, reprise.None{})
	if err == nil && !looked {
		return fmt.Errorf("%w: TryReceive has taken no turn", client.ErrRefused)
	}
	return err
}
