//go:build long

package nodetest

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// dashboardQueries returns the queries of the dashboard, with the variables replaced as Grafana does. A legend is
// an annotation.
func dashboardQueries(t *testing.T, cluster string) (queries []promRule) {
	var d struct {
		Panels []struct {
			Title, Type string
			Targets     []struct{ Expr, LegendFormat string }
		}
		Templating struct {
			List []struct{ Name, Type, Query string }
		}
	}
	decodeFile(t, dashboardFile, json.Unmarshal, &d)
	variables := strings.NewReplacer("$cluster", cluster, `,taskhub=~"$taskhub"`, "", `{taskhub=~"$taskhub"}`, "", "$__rate_interval", "4m")
	for _, p := range d.Panels {
		if len(p.Targets) == 0 && p.Type != "row" {
			t.Errorf("panel %q has no query", p.Title)
		}
		for _, q := range p.Targets {
			queries = append(queries, promRule{Alert: p.Title, Expr: variables.Replace(q.Expr), Annotations: map[string]string{"legend": q.LegendFormat}})
		}
	}
	for _, v := range d.Templating.List {
		if v.Type == "query" {
			queries = append(queries, promRule{Alert: v.Name, Expr: regexp.MustCompile(`^label_values\((.*), (\w+)\)$`).ReplaceAllString(v.Query, "count by ($2) ($1)")})
		}
	}
	return queries
}

var (
	promSelector = regexp.MustCompile(`\b((?:reprise|process|go)_\w+)(?:\{([^}]*)\})?`)
	promMatcher  = regexp.MustCompile(`(\w+)(=~?)"([^"]*)"`)
	// promLabels matches the labels by which a query groups or joins, and one that a summary or a legend shows.
	promLabels = regexp.MustCompile(`\b(?:by|without|on|ignoring|group_left) \(([^)]*)\)|\$labels\.(\w+)|\{\{(\w+)\}\}`)
	promSample = regexp.MustCompile(`(?m)^(\w+)(?:\{(.*)\})? (\S+)$`)
)

// conditionalMetrics exist only while code is held, or with TLS. Their rules need no earlier sample.
var conditionalMetrics = regexp.MustCompile(`_held$|^reprise_certificate_expires_seconds$|^reprise_stale_files$`)

// missingIn returns the series and labels that a rule uses, and that the text of /metrics lacks. listed is the page
// of all metrics, which TestMetricsAreDocumented compares with the code.
func missingIn(metrics, listed string, r promRule) (missing []string) {
	has := "`job` `instance`"
	for _, s := range promSelector.FindAllStringSubmatch(r.Expr, -1) {
		found := regexp.MustCompile(`(?m)^`+s[1]+`[{ ].*`).FindAllString(metrics, -1)
		if conditionalMetrics.MatchString(s[1]) {
			found = regexp.MustCompile("(?m)^\\| `"+s[1]+"` \\| gauge \\|[^|]*").FindAllString(listed, -1)
		}
		if len(found) == 0 {
			missing = append(missing, s[1])
			continue
		}
		has += found[0]
		for _, m := range promMatcher.FindAllStringSubmatch(s[2], -1) {
			for value := range strings.SplitSeq(m[3], "|") {
				if label := fmt.Sprintf("%s=%q", m[1], value); !hasSeries(metrics, s[1], `[{,]`+label, `\S+`) {
					missing = append(missing, s[1]+"{"+label+"}")
				}
			}
		}
	}
	for _, m := range promLabels.FindAllStringSubmatch(r.Expr+fmt.Sprint(r.Annotations), -1) {
		for label := range strings.SplitSeq(m[1]+m[2]+m[3], ", ") {
			if !regexp.MustCompile("[{,`]" + label + "[=`]").MatchString(has) {
				missing = append(missing, "label "+label)
			}
		}
	}
	return missing
}

// countedEverywhere waits until all nodes lead partitions and have counted their rows, and returns the ID of the cluster.
func countedEverywhere(w *testCluster) string {
	w.t.Helper()
	d := w.eventually(w.nodes["n1"], "leaders are spread", spreadAsPreferred)
	for _, n := range w.nodes {
		w.until("the leaders have counted their rows", func() bool { _, ok := gathered(w.t, n)["reprise_instances_parked"]; return ok })
	}
	return d.ID
}

// addFlowControl creates so many queues and limiters that each node owns some.
func addFlowControl(w *testCluster) {
	for i := range 12 {
		w.changeQueue("n1", history.QueueChange{Queue: fmt.Sprint("q", i), InAll: new(1)})
		if _, err := w.nodes["n1"].ChangeLimiter(w.t.Context(), "default", history.LimiterChange{Limiter: fmt.Sprint("l", i)}, api.RequestIdentity{}); err != nil {
			w.t.Fatal(err)
		}
	}
}

// A node has the series and labels of all rules and of the dashboard before anything has happened.
func TestQueriesFitRealMetrics(t *testing.T) {
	listed := docsPage(t, "reference/metrics.md")
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		addFlowControl(w)
		queries := slices.Concat(shippedRules(t), exampleRules(t), dashboardQueries(t, countedEverywhere(w)))
		_, metrics := asked(w.nodes["n1"], "/metrics")
		for _, r := range queries {
			r.Expr = strings.ReplaceAll(r.Expr, `"report"`, `"rare"`) // only n3 binds it
			if missing := missingIn(metrics, listed, r); len(missing) > 0 {
				t.Errorf("%s%s uses what the node lacks: %q", r.Alert, r.Record, missing)
			}
		}
		wrong := promRule{Expr: `sum by (node) (reprise_instances_parked{reason=~"stuck|lost"}) + reprise_member`, Annotations: map[string]string{"legend": "{{name}}"}}
		if missing := missingIn(metrics, listed, wrong); len(missing) != 4 {
			t.Errorf("of four mistakes, the check finds %q", missing)
		}
	})
}

// scrape returns the samples of the running nodes that the rules use, with the labels that Prometheus adds.
func (w *testCluster) scrape(rules []promRule) promSeries {
	used, samples := map[string]bool{}, promSeries{}
	for _, s := range promSelector.FindAllStringSubmatch(fmt.Sprint(rules), -1) {
		used[s[1]] = true
	}
	for name, n := range w.nodes {
		_, metrics := asked(n, "/metrics")
		for _, s := range promSample.FindAllStringSubmatch(metrics+"up 1\n", -1) {
			if used[s[1]] || s[1] == "up" {
				samples[fmt.Sprintf(`%s{job="j",instance=%q,%s}`, s[1], name, s[2])] = s[3]
			}
		}
	}
	return samples
}

// eachFor returns series in which each scrape lasts for some minutes. A series that a scrape lacks is stale, as if
// service discovery had dropped the node.
func eachFor(minutes int, scrapes ...promSeries) promSeries {
	all := promSeries{}
	for _, s := range scrapes {
		maps.Copy(all, s)
	}
	for series := range all {
		var values []string
		for _, s := range scrapes {
			value, ok := s[series]
			if !ok {
				value = "stale"
			}
			values = append(values, slices.Repeat([]string{value}, minutes)...)
		}
		all[series] = strings.Join(values, " ")
	}
	return all
}

// TestRealMetricsWithPromtool runs all alerts and the queries of the dashboard on what three nodes report.
func TestRealMetricsWithPromtool(t *testing.T) {
	dose.FullOnly(t, "it starts promtool")
	p, rules := newPromtool(t), shippedRules(t)
	var metrics string
	var queries []promRule
	var graphed, idle, dead promSeries
	var restarts []promSeries
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		addFlowControl(w)
		queries = dashboardQueries(t, countedEverywhere(w))
		w.run(w.nodes["n1"], w.nodes["n1"], startOf("chain", "c", 1))
		_, metrics = asked(w.nodes["n1"], "/metrics")
		graphed, idle = w.scrape(queries), w.scrape(rules)
		for _, name := range []string{"n1", "n2", "n3"} {
			w.crash(name)
			time.Sleep(2 * testDeathDelay) // until the others know
			w.ready()
			w.everyNodeSays("reprise_groups_leaderless", 0)
			dead = w.scrape(rules)
			w.start(name, 0)
			w.ready()
			w.everyNodeSays("reprise_groups_leaderless", 0)
			restarts = append(restarts, dead, w.scrape(rules))
		}
	})
	const anyAlert = `alertname!=""`
	p.add("an idle cluster", rules, eachFor(45, idle), firing(anyAlert, 0, 44, 0))
	p.add("a rolling restart", rules, eachFor(4, append([]promSeries{idle}, restarts...)...), firing(anyAlert, 0, 27, 0))
	p.add("a dead node", rules, eachFor(15, idle, dead), firing(anyAlert, 0, 29, 10), firing(`alertname="RepriseNodeDown",peer="n3"`, 0, 29, 10))

	// If all series rise, each query has something to show. For another cluster, it has nothing.
	for series := range graphed {
		graphed[series] = "1+1x5"
	}
	var checks []promCheck
	shows := func(q promRule, want int) {
		checks = append(checks, promCheck{"count(count(" + strings.TrimSuffix(q.Expr, " or vector(0)") + ")) or vector(0)", 5, want})
	}
	for i, other := range dashboardQueries(t, "another") {
		shows(queries[i], 1)
		if other.Alert != "cluster" && other.Alert != "taskhub" { // the variables list those of all clusters
			shows(other, 0)
		}
	}
	p.add("the dashboard", nil, graphed, checks...)
	p.runTests()
	p.run(metrics, "check", "metrics")
}
