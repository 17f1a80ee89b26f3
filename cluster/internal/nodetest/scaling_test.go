//go:build long

package nodetest

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// The query of the docs and the chart gives an autoscaler the right number.
func TestScalingQueryWithPromtool(t *testing.T) {
	dose.FullOnly(t, "it starts promtool")
	p := newPromtool(t)
	query := regexp.MustCompile("```\n(.*reprise_.*)\n```").FindStringSubmatch(docsPage(t, "deploy/autoscaling.md"))[1]
	query = strings.ReplaceAll(query, `"shop"`, `"default"`)
	var scrapes []promSeries
	var checks []promCheck
	withPlainNodes(t, func(t *testing.T, w *testCluster) {
		says := func(want int) {
			time.Sleep(10 * time.Second) // for all that can begin
			checks = append(checks, promCheck{query, len(scrapes), want})
			scrapes = append(scrapes, w.scrape([]promRule{{Expr: query}}))
		}
		says(0)
		for i := range 4 {
			w.launch(w.nodes["n1"], startOf("spread", fmt.Sprint(i), spreadInput{"lengthy", 5}))
		}
		says(4)
		w.crash("n1")
		says(4)
		r := reprise.NewRegistry()
		bindSpread(r, "")
		w.goWorker("w1", "n2", r)
		says(20)
		time.Sleep(time.Hour) // until the activities have ended
		says(1)
		time.Sleep(time.Minute) // work that has ended counts for so long
		says(0)
	})
	checks = append(checks, promCheck{"absent(" + query + ")", len(scrapes), 1})
	p.add("scaling", nil, eachFor(1, append(scrapes, promSeries{})...), checks...)
	p.runTests()
}
