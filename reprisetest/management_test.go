package reprisetest_test

import (
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

func errorOf[Request, Answer any](t *testing.T, c *client.Client, op api.Op[Request, Answer], request string) error {
	var r Request
	if err := json.Unmarshal([]byte(request), &r); err != nil {
		t.Fatal(err)
	}
	_, err := client.Do(t.Context(), c, op, r)
	return err
}

// Callers over HTTP have no Go client that completes their requests.
func TestIncompleteManagementIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := reprisetest.Start(t, reprise.NewRegistry()).Client()
		_, brokenText := c.Queues().Change(t.Context(), history.QueueChange{Queue: "runs", Key: new("caf\xe9"), PerKey: new(1)})
		for what, err := range map[string]error{
			"settings of nobody":     errorOf(t, c, api.SetTaskHub, `{"settings":{}}`),
			"a task hub alone":       errorOf(t, c, api.SetTaskHub, `{"taskHub":"shop"}`),
			"one task hub and all":   errorOf(t, c, api.SetTaskHub, `{"taskHub":"shop","others":true,"reset":true}`),
			"settings and a reset":   errorOf(t, c, api.SetTaskHub, `{"taskHub":"shop","settings":{},"reset":true}`),
			"deleting no task hub":   errorOf(t, c, api.DeleteTaskHub, `{}`),
			"an empty canary":        errorOf(t, c, api.SetCanary, `{}`),
			"nodes and a zone":       errorOf(t, c, api.SafeToStop, `{"nodes":["n1"],"zone":"a"}`),
			"a cluster of no nodes":  errorOf(t, c, api.CreateCluster, `{}`),
			"two names":              errorOf(t, c, api.CreateSchedule, `{"schedule":"a","spec":{"name":"b","cron":"@daily","target":{"orchestration":"o"}}}`),
			"a key that is not text": brokenText,
		} {
			if !errors.Is(err, client.ErrInvalid) {
				t.Errorf("%s: %v", what, err)
			}
		}
	})
}

// The command asks before these changes. Other callers say so in their requests.
func TestLossesAndLongBackfillsNeedConsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, reprise.NewOrchestrator[reprise.None, int]("o"), func(*reprise.Orchestration, reprise.None) (int, error) { return 0, nil })
		c := reprisetest.Start(t, r).Client()
		set := func(more string) error { return errorOf(t, c, api.SetTaskHub, `{"taskHub":"shop",`+more+`}`) }
		backfill := func(from, more string) error {
			return errorOf(t, c, api.BackfillSchedule, `{"schedule":"s","from":"`+from+`T00:00:00Z","to":"1999-12-31T00:00:00Z"`+more+`}`)
		}
		const month = `"settings":{"retain":{"failed":2592000000000000}},"fields":["retain_failed"]`
		for i, step := range []struct{ got, want error }{
			{set(`"settings":{"keepExecutions":2},"fields":["keep_executions"]`), nil},
			{set(`"settings":{"limits":{"openInstances":5}}`), client.ErrUnconfirmed},
			{set(`"reset":true`), client.ErrUnconfirmed},
			{set(month), client.ErrUnconfirmed},
			{set(month + `,"keepLess":true`), nil},
			{set(month), nil},
			{errorOf(t, c, api.SetTaskHub, `{"others":true,`+month+`}`), client.ErrUnconfirmed},
			{errorOf(t, c, api.CreateSchedule, `{"schedule":"s","spec":{"cron":"@daily","target":{"orchestration":"o"}}}`), nil},
			{backfill("1970-01-01", ""), client.ErrUnconfirmed},
			{backfill("1999-12-30", ""), nil},
			{backfill("1999-09-01", `,"anyNumber":true`), nil},
		} {
			if !errors.Is(step.got, step.want) {
				t.Errorf("step %d: %v; want %v", i, step.got, step.want)
			}
		}
	})
}

func TestSettingThatFieldsLeaveOutIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), reprisetest.Start(t, reprise.NewRegistry()).Client()
		const request = `{"others":true,"settings":{"keepExecutions":2,"limits":{"openInstances":5}},"fields":["keep_executions"]}`
		if err := errorOf(t, c, api.SetTaskHub, request); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("got %v, want ErrInvalid", err)
		}
		all := history.HubSettings{KeepExecutions: 3, Limits: history.HubLimits{OpenInstances: 5}}
		if err := c.SetTaskHub(ctx, "", &all, history.HubKeepExecutions); err != nil { // the client sends only that one
			t.Fatal(err)
		}
		if hub, err := c.TaskHub(ctx); err != nil || hub.Settings.KeepExecutions != 3 || hub.Settings.Limits.OpenInstances != 0 {
			t.Errorf("the task hub has %+v, %v", hub.Settings, err)
		}
	})
}

func TestRequestsCannotSetWhatNodesStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), reprisetest.Start(t, reprise.NewRegistry()).Client()
		if err := c.SetTaskHub(ctx, c.TaskHubName(), &history.HubSettings{Deleted: true, KeepExecutions: 2}); err != nil {
			t.Fatal(err)
		}
		hub, err := c.TaskHub(ctx)
		if err != nil || hub.Settings != (history.HubSettings{KeepExecutions: 2}) {
			t.Errorf("the task hub has %+v, %v", hub.Settings, err)
		}

		const hourly = `{"schedule":"s","spec":{"every":"1h","origin":{"seconds":7},"target":{"orchestration":"o"}}}`
		if err := errorOf(t, c, api.CreateSchedule, hourly); err != nil {
			t.Fatal(err)
		}
		v, err := c.Schedules().Get(ctx, "s")
		if err != nil || v.Spec.Name != "s" || !v.Next[0].Equal(v.Next[0].Truncate(time.Hour)) {
			t.Errorf("the schedule is %+v, %v", v, err)
		}
	})
}

// Scripts loop over these lists in the JSON that the command prints.
func TestEmptyListsAreNotNull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), reprisetest.Start(t, reprise.NewRegistry()).Client()
		d, err1 := c.Cluster(ctx)
		_, err2 := c.Queues().Change(ctx, history.QueueChange{Queue: "runs", PerKey: new(1)})
		queue, err3 := c.Queues().Get(ctx, history.QueueQuery{Queue: "runs"})
		releases, err4 := c.Releases(ctx)
		if err := errors.Join(err1, err2, err3, err4); err != nil {
			t.Fatal(err)
		}
		cost, err := c.SafeToStop(ctx, d.Self)
		if err != nil || cost.Code == nil || d.Partitions[0].Slots == nil || len(d.Losses) == 0 || queue.KeyStates == nil || releases.All == nil {
			t.Errorf("%#v, %v\n%#v\n%#v\n%#v", cost, err, d, queue, releases)
		}
	})
}
