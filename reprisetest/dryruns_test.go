//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// Callers over HTTP have no client that applies guards and computes dry runs, so the node does both.
func TestNodeGuardsAndPreviews(t *testing.T) {
	localOrNot(t, func(t *testing.T, start starter, options ...reprise.ActivityOption) {
		s := troubledTill{options: options, fails: tillFaults{"charge": failsUpTo(1000, reprise.RetryAfter(errUnavailable, time.Second))}}
		c, ctx := start(t, s.registry()).Client(), t.Context()
		_, err := client.Run(ctx, c, tillOrder, 0, client.WithID("order"))
		succeeds(t, err)
		time.Sleep(time.Minute) // simulated; the step uses up its attempts
		in, err := c.Status(ctx, "order")
		succeeds(t, err)

		outcome := api.ResolveParams{TaskParams: api.TaskParams{ID: "order", Task: in.Causes[0].Task}, Result: api.Value("1")}
		if p, err := client.Do(ctx, c, api.PreviewResolve, outcome); err != nil || p.Refusal != "" || !strings.Contains(fmt.Sprint(p.Consequences), `"till.charge"`) {
			t.Errorf("the dry run of a resolve: %+v, %v", p, err)
		}
		if p, err := client.Do(ctx, c, api.PreviewResolve, api.ResolveParams{TaskParams: api.TaskParams{ID: "@no@body"}, NoResult: true}); err != nil || p.Refusal == "" {
			t.Errorf("the dry run for an entity that is not held: %+v, %v", p, err)
		}

		job := api.JobParams{Change: history.Change{Action: history.LetFail}}
		if _, err := client.Do(ctx, c, api.StartJob, job); !errors.Is(err, client.ErrUnconfirmed) {
			t.Errorf("a job without a filter: %v", err)
		}
		job = api.JobParams{Filter: client.Filter{IDPrefix: "ord"}, Change: history.Change{Action: history.Cancel}, Expected: new(int64(2))}
		p, err := client.Do(ctx, c, api.PreviewJob, api.JobPreviewParams{JobParams: job})
		if err != nil || p.Matched != 1 || len(p.Filter.Status) != 3 || !strings.Contains(p.Refusal, "2 were expected") {
			t.Errorf("the dry run of a job: %+v, %v", p, err)
		}
		if _, err := client.Do(ctx, c, api.Restart, api.RestartParams{ID: "order", RandomID: true}); !errors.Is(err, client.ErrRefused) {
			t.Errorf("a restart without consent: %v", err)
		}

		_, err = client.Do(ctx, c, api.ResolveActivity, outcome)
		succeeds(t, err)
		if in, err := c.Wait(ctx, "order"); err != nil || in.Status != history.Completed {
			t.Errorf("it has ended as %v, %v", in.Status, err)
		}
		if p, err := client.Do(ctx, c, api.PreviewResolve, outcome); err != nil || !strings.Contains(p.Refusal, "not a pending activity") {
			t.Errorf("the dry run after the end: %+v, %v", p, err)
		}
	})
}
