package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// Clients and programs can use any number of names, but metrics must not grow with them.
func TestNamesWithMetricsAreBounded(t *testing.T) {
	m := newNameMetrics()
	for i := range maxNames + 500 {
		m.began(fmt.Sprint("o", i))
		m.attemptEnded("a\xff", leader.ActivityResult{Ran: time.Second}) // no valid text, as Prometheus wants it
		m.orchestrationEnded(leader.Ended{Name: fmt.Sprint("never-ran", i), Status: history.Terminated})
	}
	m.orchestrationEnded(leader.Ended{Name: "o7", Status: history.Failed, Ran: true})
	for what, got := range map[string][2]int{
		"names of orchestrators that began": {testutil.CollectAndCount(m.started), maxNames + 1},
		"outcomes of orchestrators":         {testutil.CollectAndCount(m.ended), 2}, // "other" and o7
		"outcomes of activities":            {testutil.CollectAndCount(m.attempts), 1},
		"other orchestrations":              {int(testutil.ToFloat64(m.started.WithLabelValues(otherNames))), 500},
	} {
		if got[0] != got[1] {
			t.Errorf("%s: %d, want %d", what, got[0], got[1])
		}
	}
}

// Each beginning, end and attempt is counted on one node.
func TestMetricsByName(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindJobs(func(_ context.Context, _, in string) (string, error) {
			if in == "1" {
				return "", errors.New("no")
			}
			return "", nil
		}, reprise.Retry(2, time.Second))
		w.three()
		w.end("a", w.begin("b", 1))
		w.end("a", w.begin("c", 3))
		sums := map[string]float64{}
		for _, n := range w.nodes {
			families, err := n.Metrics().Gather()
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range families {
				for _, m := range f.GetMetric() {
					key := f.GetName()
					for _, l := range m.GetLabel() {
						key += " " + l.GetValue()
					}
					sums[key] += m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount())
				}
			}
		}
		for key, want := range map[string]float64{
			"reprise_orchestrations_started_total jobs":     2,
			"reprise_orchestration_seconds jobs completed":  1,
			"reprise_orchestration_seconds jobs failed":     1,
			"reprise_attempt_seconds job completed":         3,
			"reprise_attempt_seconds job failed":            2,
			"reprise_orchestration_seconds other completed": 0,
		} {
			if sums[key] != want {
				t.Errorf("%s: %v, want %v", key, sums[key], want)
			}
		}
	})
}
