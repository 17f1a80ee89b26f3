//go:build long

package nodetest

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// promRule is an alerting or recording rule of Prometheus.
type promRule struct {
	Alert       string            `json:"alert,omitempty"`
	Record      string            `json:"record,omitempty"`
	Expr        string            `json:"expr"`
	For         string            `json:"for,omitempty"`
	Labels      map[string]string `json:"labels,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

const (
	alertsFile    = "../../../deploy/prometheus/alerts.yaml"
	dashboardFile = "../../../deploy/grafana/dashboard.json"
)

func decodeFile(t *testing.T, name string, decode func([]byte, any) error, into any) {
	t.Helper()
	text, err := os.ReadFile(name)
	if err == nil {
		err = decode(text, into)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// shippedRules returns the rules of alertsFile.
func shippedRules(t *testing.T) (rules []promRule) {
	var file struct{ Groups []struct{ Rules []promRule } }
	decodeFile(t, alertsFile, yaml.Unmarshal, &file)
	for _, g := range file.Groups {
		rules = append(rules, g.Rules...)
	}
	return rules
}

// exampleRules returns the rules and queries that the docs show for users to adapt.
func exampleRules(t *testing.T) (rules []promRule) {
	for _, block := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(docsPage(t, "operate/alerts.md"), -1) {
		var more []promRule
		if err := yaml.Unmarshal([]byte(block[1]), &more); err != nil {
			t.Fatal(err)
		}
		rules = append(rules, more...)
	}
	for _, query := range regexp.MustCompile("```\n(.*reprise_.*)\n```").FindAllStringSubmatch(docsPage(t, "reference/metrics.md"), -1) {
		rules = append(rules, promRule{Alert: "ExampleQuery", Expr: query[1]})
	}
	return rules
}

// promSeries maps series to their values, a sample a minute, in the notation of promtool: "0x9" is ten times 0,
// "0+2x9" rises by 2, "_x10" is ten minutes without a sample, and "stale" is a failed scrape or a dropped target.
type promSeries = map[string]string

// promCheck says that a query has one value, without labels, in a minute.
type promCheck struct {
	query        string
	minute, want int
}

// firing checks in how many minutes from one to another the alerts with some labels fire, added up.
func firing(labels string, from, to, want int) promCheck {
	// The range begins between two samples, because versions of Prometheus differ on its edge.
	return promCheck{fmt.Sprintf(`sum(count_over_time(ALERTS{%s,alertstate="firing"}[%dm30s])) or vector(0)`, labels, to-from), to, want}
}

// promtool collects tests for Prometheus' own tool.
type promtool struct {
	t     *testing.T
	dir   string
	tests []string
}

func newPromtool(t *testing.T) *promtool {
	if _, err := exec.LookPath("promtool"); err != nil && os.Getenv("CI") == "" {
		t.Skipf("the test needs promtool: %v", err)
	}
	return &promtool{t: t, dir: t.TempDir()}
}

// add adds a test. It has a file with only its rules, because promtool evaluates each rule for each minute.
func (p *promtool) add(name string, rules []promRule, series promSeries, checks ...promCheck) {
	type object = map[string]any
	var input, queries []object
	for s, values := range series {
		input = append(input, object{"series": s, "values": values})
	}
	for _, c := range checks {
		queries = append(queries, object{"expr": c.query, "eval_time": fmt.Sprint(c.minute, "m"), "exp_samples": []object{{"labels": "{}", "value": c.want}}})
	}
	write := func(kind string, content object) string {
		file := filepath.Join(p.dir, fmt.Sprintf("%d %s.%s", len(p.tests), name, kind))
		text, err := json.Marshal(content) // JSON is YAML
		if err == nil {
			err = os.WriteFile(file, text, 0o600)
		}
		if err != nil {
			p.t.Fatal(err)
		}
		return file
	}
	p.tests = append(p.tests, write("test", object{
		"rule_files": []string{write("rules", object{"groups": []object{{"name": "all", "rules": rules}}})},
		"tests":      []object{{"interval": "1m", "input_series": input, "promql_expr_test": queries}},
	}))
}

func (p *promtool) runTests() { p.run("", append([]string{"test", "rules"}, p.tests...)...) }

func (p *promtool) run(input string, args ...string) {
	cmd := exec.CommandContext(p.t.Context(), "promtool", args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		p.t.Errorf("promtool %s %s: %v\n%s", args[0], args[1], err, regexp.MustCompile(`.*\n +SUCCESS\n+`).ReplaceAll(out, nil))
	}
}
