package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/hubsettings"
)

func TestEachHubSettingIsSetAndShown(t *testing.T) {
	shown := func(output string, s history.HubSettings) string {
		var out strings.Builder
		if err := printHubs(&cli.Program{Stdout: &out}, output, []client.TaskHub{{Settings: s}}); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	for _, row := range hubsettings.Table {
		var s history.HubSettings
		var keys []string
		value := "1"
		if row.In(&s).Type().Name() == "Duration" {
			value = "1h"
		}
		if err := settingFlags(&s, &keys).Set(strings.ReplaceAll(row.Name, "_", "-"), value); err != nil {
			t.Fatal(err)
		}
		s.EncryptTo = strings.Join(keys, " ")
		for _, output := range []string{"text", "json"} {
			if shown(output, s) == shown(output, history.HubSettings{}) {
				t.Errorf("%s does not show %s", output, row.Name)
			}
		}
		if s.KeepExecutions != 0 && !strings.Contains(row.Help, fmt.Sprintf("at most %d;", history.MaxKeepExecutions)) {
			t.Errorf("the help names another bound: %s", row.Help)
		}
	}
}
