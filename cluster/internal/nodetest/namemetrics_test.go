//go:build long

package nodetest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
)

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
