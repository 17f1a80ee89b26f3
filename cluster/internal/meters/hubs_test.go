package meters

import (
	"fmt"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition/leader"
)

func TestSeriesOfTaskHubsAreBounded(t *testing.T) {
	created := 0
	table := newHubTable(func(hub, name string) *string { created++; return new(hub + "/" + name) })
	want := func(hub history.TaskHub, name string, c claim, want string) {
		t.Helper()
		if got := *table.get(hub, name, c); got != want {
			t.Errorf("%s/%s counts as %s, want %s", hub, name, got, want)
		}
	}
	for i := range 2 * maxNames {
		table.get("lists", fmt.Sprint(i), expected)
		table.get("runs", fmt.Sprint(i), used)
	}
	want("lists", "new", used, "lists/new")
	want("runs", "new", used, "runs/other")
	want("runs", "7", unproven, "runs/7")
	want("quiet", "typo", unproven, "quiet/other")
	want("quiet", "a\xff", used, "quiet/a\uFFFD")
	for i := range 10 * maxNames {
		table.get(history.TaskHub(fmt.Sprint(i/3)), fmt.Sprint(i), used)
	}
	want("quiet", "late", used, "quiet/other")
	want("late", "late", used, "/other")
	if created > 2*maxNames+1 {
		t.Errorf("%d names have series", created)
	}
}

func TestCountingByTaskHubAllocatesNothing(t *testing.T) {
	h := newHubs()
	results := []contract.ActivityResult{{}, {Pending: true}, {Failure: &history.Failure{}},
		{Failure: &history.Failure{Type: history.FailureTimeout}}, {Failure: &history.Failure{Type: history.FailureCanceled}}}
	if n := testing.AllocsPerRun(100, func() {
		h.Began("shop", "order")
		for s := range history.Status(32) {
			if s.Ended() {
				h.Ended("shop", leader.Ended{Name: "order", Status: s, Ran: true})
				h.Ended("shop", leader.Ended{Name: "typo", Status: s})
			}
		}
		for _, r := range results {
			h.AttemptEnded("shop", "pay", r)
		}
		h.Granted("shop", "bank", 2)
		h.Held("shop", "bank")
		h.Streamed("shop", "tokens", 0)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestManyQueuesLeaveRoomForOtherTaskHubs(t *testing.T) {
	all := append(slices.Repeat([]history.TaskHub{"many"}, 2*maxNames), "quiet", "quiet")
	kept := fairShare(all, func(h history.TaskHub) (history.TaskHub, string) { return h, "" })
	if slices.Sort(kept); len(kept) != maxNames || slices.Index(kept, "quiet") != maxNames-2 {
		t.Errorf("kept %d, which end with %q", len(kept), kept[len(kept)-3:])
	}
}

func TestVisible(t *testing.T) {
	for _, c := range []struct {
		labels prometheus.Labels
		want   int
	}{
		{nil, 1},
		{prometheus.Labels{"partition": "1", "reason": "stuck"}, 1},
		{prometheus.Labels{"taskhub": "own", "name": "a"}, 1},
		{prometheus.Labels{"hub": "own", "queue": "a"}, 1},
		{prometheus.Labels{"taskhub": "", "name": "other", "kind": "activity"}, 1},
		{prometheus.Labels{"taskhub": "theirs", "name": "other"}, 0},
		{prometheus.Labels{"hub": "theirs", "queue": "a"}, 0},
		{prometheus.Labels{"taskhub": "", "code": "a"}, 0},
		{prometheus.Labels{"name": "a"}, 0},
		{prometheus.Labels{"partition": "1", "customer": "a"}, 0},
	} {
		all := prometheus.NewRegistry()
		all.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "g", ConstLabels: c.labels}))
		if got, err := testutil.GatherAndCount(Visible(all, func(hub string) bool { return hub == "own" })); got != c.want || err != nil {
			t.Errorf("%v: %d series, want %d (%v)", c.labels, got, c.want, err)
		}
	}
}
