package console

import (
	"context"

	"github.com/reprise-run/reprise/api"
)

// planFreeze begins to freeze the cluster.
func planFreeze(ctx context.Context, v *visit) *plan {
	p := &plan{Verb: "Freeze", Subject: "the cluster", Back: v.To("cluster"), needs: api.FreezeCluster.Need}
	p.Consequences = []string{
		"The cluster accepts no change, in any task hub. Clients are told to try again, and can still read.",
		"Running activities go on until they end. No other one starts, and no timer fires.",
		"It stays frozen after restarts, until you thaw it.",
	}
	p.do = func() (string, error) {
		_, err := v.client.BeginFreeze(ctx)
		return p.Back, err
	}
	return p
}

// planThaw ends a freeze.
func planThaw(ctx context.Context, v *visit) *plan {
	p := &plan{Verb: "Thaw", Subject: "the cluster", Back: v.To("cluster"), needs: api.ThawCluster.Need}
	p.Consequences = []string{
		"The cluster runs again. Timers that have become due fire at once.",
		"If a restored cluster has taken over its work, both will do that work.",
		"A backup from the freeze is then out of date, so make a new one.",
	}
	p.do = func() (string, error) { return p.Back, v.client.ThawCluster(ctx) }
	return p
}
