//go:build long

package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// A node that cannot start says why in JSON, wherever the format and the mistake are.
func TestMistakesOfANodeAsJSON(t *testing.T) {
	inNewHome(t)
	saveAs(t, "json.yaml", "log-format: JSON\nname: n1")
	saveAs(t, "wrong.yaml", "dataDir: a\nlabels: b\nlog-format: json")
	saveAs(t, "~/node.yaml", "")
	for _, c := range []struct {
		variables, args, says string
		lines                 int
	}{
		{"X=", "--log-format json", "needs --name", 1},
		{"X=", "--samples --bogus --log-format=json", "unknown flag", 1},
		{"LOG_FORMAT=json", "--partitions many", "--partitions", 1},
		{"LOG_FORMAT=json", "extra", "extra", 1},
		{"PARTITIONS=many CONFIG=json.yaml", "", "REPRISE_PARTITIONS", 1},
		{"X=", "--config wrong.yaml", "labels", 1},
		{"NAME=", "--config json.yaml", "REPRISE_NAME is set and empty", 2},
		{"X=", "--config ~/node.yaml --log-format json", "because it exists", 2},
	} {
		t.Run(c.variables+" "+c.args, func(t *testing.T) {
			setVariables(t, c.variables)
			got := try(t, "", strings.Fields("server "+c.args)...)
			if got.code != cli.ExitUsage || !strings.Contains(got.stderr, c.says) || strings.Count(got.stderr, "\n") != c.lines {
				t.Errorf("%+v; want %d lines with %q", got, c.lines, c.says)
			}
			var last struct {
				Level, Error string
				Code         int
			}
			for line := range strings.Lines(got.stderr) {
				if err := json.Unmarshal([]byte(line), &last); err != nil {
					t.Errorf("%q: %v", line, err)
				}
			}
			if last.Level != "ERROR" || last.Error == "" || last.Code != cli.ExitUsage {
				t.Errorf("the last line is %+v", last)
			}
		})
	}
	t.Setenv("REPRISE_LOG_FORMAT", "json")
	for args, want := range map[string]string{
		"server --log-format text":                      "reprise: a node needs",
		"server --name a --data-dir a --log-format xml": `reprise: --log-format "xml": want text or json`,
		"status": "reprise: want one instance ID",
	} {
		if got := exits(t, cli.ExitUsage, args); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}
