//go:build long

package main

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func TestNowAndCode(t *testing.T) {
	there := " --address " + openRestaurant(t)
	says := func(code int, line string, want ...string) {
		t.Helper()
		got := strings.Join(strings.Fields(exits(t, code, line+there)), " ")
		for _, text := range want {
			if !strings.Contains(got, text) {
				t.Errorf("%s: %q lacks %q", line, got, text)
			}
		}
	}
	says(cli.ExitOK, "now", "Nothing needs you. Orchestrations: none")
	says(cli.ExitOK, "code -o json", "[]")
	says(cli.ExitOK, "start split --input 1 --id t1 --version 2")
	says(cli.ExitOK, "start split --input 13 --id t13")
	says(cli.ExitOK, "raise t13 guests --data 3")
	says(cli.ExitEnded, "wait t13")
	says(cli.ExitOK, "now", `1 × orchestrator "split" has failed`, "no such table", "Example t13", "Filter --status failed --name split")
	says(cli.ExitOK, "now -o json", `"failed"`, `"--status failed --name split"`)
	says(cli.ExitOK, "now --task-hub patio", "Nothing needs you.")
	says(cli.ExitOK, "code", "NAME VERSION OPEN PARKED split 2 1 0")
	says(cli.ExitOK, "list --top-level", "t13")
	says(cli.ExitUsage, "terminate --top-level=false", "selects everything")
}

// leveled is a cluster without troubles.
type leveled struct {
	*backend
	level int
	err   error // of its description
}

func (b leveled) Operations() api.Handlers {
	return bindDescription(b.backend.Operations(), b.Describe)
}

func (b leveled) Describe(context.Context) (api.Cluster, error) {
	d := api.Cluster{FormatLevel: b.level}
	if b.level < cluster.FormatLevel {
		d.NextFormatLevel = cluster.FormatLevel
	}
	return d, b.err
}

func TestNowSaysThatAnUpgradeIsNotFinished(t *testing.T) {
	for name, c := range map[string]struct {
		cluster leveled
		notice  bool
	}{
		"level 7":             {leveled{&backend{}, 7, nil}, true},
		"level 8":             {leveled{&backend{}, 8, nil}, false},
		"may not describe it": {leveled{&backend{}, 7, access.ErrDenied}, false},
	} {
		t.Run(name, func(t *testing.T) {
			serveBackend(t, c.cluster)
			text := exits(t, cli.ExitOK, "now")
			var got struct {
				Notice   string
				Troubles []any
			}
			if err := json.Unmarshal([]byte(exits(t, cli.ExitOK, "now -o json")), &got); err != nil || len(got.Troubles) > 0 || !strings.HasPrefix(text, "Nothing needs you.") {
				t.Errorf("%v, %v\n%s", got, err, text)
			}
			for _, part := range []string{"rules of release 0.6", "can still go back", `"reprise cluster upgrade"`} {
				if strings.Contains(text, part) != c.notice || strings.Contains(got.Notice, part) != c.notice {
					t.Errorf("%q should be there: %t\n%s\n%q", part, c.notice, text, got.Notice)
				}
			}
		})
	}
}
