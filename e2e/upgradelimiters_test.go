//go:build long

package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func listLimiters(ctx context.Context, api *client.Client) error {
	_, err := api.Limiters().List(ctx)
	return err
}

func setLimiter(ctx context.Context, api *client.Client) error {
	rates := history.RateSettings{Calls: &history.Quota{Amount: 1, Window: time.Second}}
	_, err := api.Limiters().Change(ctx, history.LimiterChange{Limiter: "upgrade", Key: new("acme"), Set: rates})
	return err
}

// limiterLevel is the format level that limiters need.
const limiterLevel = 5

// limitedRuns are instances whose activity uses a limiter. They must call nobody below its level, whichever release leads
// their partition, and must go on by themselves afterwards.
type limitedRuns struct {
	provider *provider
	ids      []history.InstanceID
}

func startLimitedRuns(ctx context.Context, t *testing.T, api *client.Client) limitedRuns {
	l := limitedRuns{provider: newProvider(t, steadyLimiter)}
	l.provider.finish()
	for i := range 8 { // in several partitions
		id := history.InstanceID(fmt.Sprint("limited-", i))
		if _, err := client.Run(ctx, api, askUntilDone, errand{Activity: askOnNode, URL: l.provider.url}, client.WithID(id)); err != nil {
			t.Fatal(err)
		}
		l.ids = append(l.ids, id)
	}
	return l
}

// checkHeld checks that none has run at a format level that is too low.
func (l limitedRuns) checkHeld(t *testing.T, level int) {
	t.Helper()
	if n := l.provider.count(); n > 0 && level < limiterLevel {
		t.Errorf("%d activities with a limiter have run at format level %d", n, level)
	}
}
