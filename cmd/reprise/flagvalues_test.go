//go:build long

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/settings"
)

// eachFlag calls visit for all flags of a command and of those below it.
func eachFlag(cmd *cobra.Command, visit func(*cobra.Command, *pflag.Flag)) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { visit(cmd, f) })
	for _, below := range cmd.Commands() {
		eachFlag(below, visit)
	}
}

// A flag of a new type fails here, until plainForm or the type itself uses package parse.
func TestAllFlagsReadTypedValues(t *testing.T) {
	cases := map[string]struct{ typed, shown string }{
		"bool": {"Yes", "true"}, "int": {"0100", "100"}, "int64": {"0100", "100"},
		"duration": {"1w1d12h", "204h"}, "time": {"1w1d12h", "204h"}, "size": {"1.5 gi", "1536MiB"},
		"stringSlice": {"a, b ,c,\r\n", "[a,b,c]"}, "stringToString": {"a=1, b=2", "[a=1,b=2]"},
		"string": {" As, typed", " As, typed"}, "stringArray": {"a, b", `["a, b"]`},
	}
	eachFlag(rootCommand(new(cli.Program)), func(cmd *cobra.Command, f *pflag.Flag) {
		c, known := cases[f.Value.Type()]
		if words := settings.Choices(f); words != nil {
			c.typed, c.shown = strings.ToUpper(words[0]), words[0]
		}
		if err := f.Value.Set(c.typed); !known || err != nil || !strings.HasPrefix(f.Value.String(), c.shown) {
			t.Errorf("%s --%s (%s) reads %q as %q, %v; want %q", cmd.CommandPath(), f.Name, f.Value.Type(), c.typed, f.Value, err, c.shown)
		}
		if f.DefValue == "0s" || settings.IsParsed(f) && f.DefValue == "[]" {
			t.Errorf("the help of %s shows an empty default", cmd.CommandPath())
		}
	})
}

// The commands run in order on a real node.
func TestTypedValues(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openRestaurant(t))
	later := time.Date(2100, 1, 31, 0, 0, 0, 0, time.Local)
	for _, c := range []struct {
		args string
		code int
		text string
	}{
		{"start|split|--id|t|--at|2100-01-31|--cancel-after|5000w", cli.ExitOK, ""},
		{"why|t|-o|JSON", cli.ExitOK, later.UTC().Format(time.RFC3339)},
		{"start|split|--at|01/02/2100", cli.ExitUsage, "nor a date like"},
		{"signal|@counter@a|add|--at|1w", cli.ExitOK, ""},
		{"count|--by|Status|--status|pending, Cancelled|--waits-for|TIMER|-o|JSON", cli.ExitOK, `"Pending": 1`},
		{"count|--created-after|" + cli.ShownTime(later.AddDate(-80, 0, 0)) + "|-o|json", cli.ExitOK, `"total": 1`},
		{"purge|--status|,", cli.ExitUsage, "a list without items"},
		{"start|split|--id|t|--replace|Cancelled, pending", cli.ExitOK, ""},
		{"hub|set|--open-instances|0100|--stored-bytes|10gi|--retain-failed|1w|--retain-completed|Forever|--yes=on", cli.ExitOK, "open-instances=100 stored-bytes=10GiB"},
		{"hub|set|--stored-bytes|500m", cli.ExitUsage, "write 500MB or 500MiB"},
		{"schedule|create|s|--start|split|--every|1d|--overlap|QUEUE|--zone|Asia/Shanghai|--from|Sun 2100-01-31 08:00 CST", cli.ExitOK, "Sun 2100-01-31 08:00 CST"},
		{"schedule|backfill|s|2026-12-01 8:00|2026-12-02", cli.ExitOK, "to Wed 2026-12-02 23:59:59 CST"},
	} {
		if got := try(t, "", strings.Split(c.args, "|")...); got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.text) {
			t.Errorf("%s: %+v; want code %d and %q", c.args, got, c.code, c.text)
		}
	}
}
