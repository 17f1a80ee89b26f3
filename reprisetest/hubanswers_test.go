package reprisetest_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestNodeDecidesWhetherACanaryStopsItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := reprisetest.Start(t, reprise.NewRegistry()).Client()
		set := func(release string, autoStop *bool, want bool) {
			t.Helper()
			got, err := client.Do(t.Context(), c, api.SetCanary, api.CanaryParams{Release: release, Percent: 10, AutoStop: autoStop})
			if err != nil || got.Canary.AutoStop != want || !strings.Contains(got.Warning, "no worker") {
				t.Errorf("%+v, %v; want a warning, and autoStop %t", got, err, want)
			}
		}
		set("blue", nil, true)
		set("blue", new(false), false)
		set("blue", nil, false)
		set("green", nil, true)
		if err := c.SetCanary(t.Context(), history.Canary{Release: "green", Percent: 20}); err != nil { // says false
			t.Fatal(err)
		}
		set("green", nil, false)
	})
}

func TestPreviewOfAShorterRetentionCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, reprise.NewOrchestrator[int, int]("o"), func(*reprise.Orchestration, int) (int, error) { return 0, nil })
		ctx, c := t.Context(), reprisetest.Start(t, r).Client()
		for _, age := range []time.Duration{time.Minute, time.Minute, time.Second} {
			if _, err := c.Start(ctx, "o", []byte("1")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(age) // simulated: the run ends, and gets older
		}
		change := api.SetTaskHubParams{
			TaskHub: c.TaskHubName(), Fields: []history.HubField{history.HubRetainCompleted},
			Settings: &api.HubSettings{Retain: history.Retention{Completed: 30 * time.Second}},
		}
		want := []api.Deletion{{TaskHub: c.TaskHubName(), Field: history.HubRetainCompleted, Now: 2, Soon: 1}}
		for range 2 { // the first one has changed nothing
			got, err := client.Do(ctx, c, api.PreviewTaskHub, change)
			if err != nil || !slices.Equal(got.Deletions, want) || len(got.Losses) != 1 || got.Incomplete {
				t.Errorf("%+v, %v; want one loss, and %+v", got, err, want)
			}
		}
	})
}
