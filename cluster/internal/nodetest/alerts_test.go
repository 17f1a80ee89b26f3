//go:build long

package nodetest

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

func docsPage(t *testing.T, name string) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// hasSeries reports whether the text of /metrics has a series with some labels and a value, which are patterns.
func hasSeries(metrics, name, labels, value string) bool {
	return regexp.MustCompile(`(?m)^` + name + `\b.*` + labels + `.* ` + value + `$`).MatchString(metrics)
}

// Each node has the counters of its partitions before anything has happened.
func TestCountersExistOnFreshNodes(t *testing.T) {
	listed := docsPage(t, "reference/metrics.md")
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		for node, n := range w.nodes {
			_, metrics := asked(n, "/metrics")
			_, reasons, _ := strings.Cut(listed, "| reason | the instance waits for |")
			reasons, _, _ = strings.Cut(reasons, "\n\n")
			for partition := 1; partition <= 4; partition++ { // also those that it does not lead
				label := fmt.Sprintf(`partition="%d"`, partition)
				for _, reason := range regexp.MustCompile("(?m)^\\| `([a-z-]+)`").FindAllStringSubmatch(reasons, -1) {
					if !hasSeries(metrics, "reprise_parked_total", label+`,reason="`+reason[1]+`"`, "0") {
						t.Errorf("%s does not count %s in %s", node, reason[1], label)
					}
				}
				if !hasSeries(metrics, "reprise_failed_signals_total", label, "0") {
					t.Errorf("%s does not count failed signals in %s", node, label)
				}
			}
		}
	})
}

func TestSeriesOfNamesOnWorkers(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		listing := w.puppet("n1", workers.Hello{Caller: workers.Caller{Hub: "later"}, Request: &dt.GetWorkItemsRequest{WorkItemFilters: &dt.WorkItemFilters{
			Orchestrations: []*dt.OrchestrationFilter{{Name: "OrderFlow"}}, Activities: []*dt.ActivityFilter{{Name: "ChargeCard"}},
		}}})
		for node, n := range w.nodes {
			_, metrics := asked(n, "/metrics")
			if !hasSeries(metrics, "reprise_orchestration_seconds_count", `name="OrderFlow",outcome="failed"`, "0") {
				t.Errorf("%s has no series for the orchestrator", node)
			}
			if got := hasSeries(metrics, "reprise_attempt_seconds_count", `name="ChargeCard",outcome="failed"`, "0"); got != (n == listing.node) {
				t.Errorf("%s has a series for the activity: %v", node, got)
			}
		}
		// A name that nobody lists gets all outcomes when it first runs.
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", "s", 0))
		p.decide(p.next(), endAction(history.Completed, "1"))
		w.endsAs(ref, history.Completed, "1")
		w.until("its leader counts failures", func() bool {
			var all string
			for _, n := range w.nodes {
				_, metrics := asked(n, "/metrics")
				all += metrics
			}
			return hasSeries(all, "reprise_orchestration_seconds_count", `name="script",outcome="failed"`, "0")
		})
	})
}
