//go:build long

package main

import (
	"regexp"
	"testing"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func TestTimelineAndHistoryPages(t *testing.T) {
	there := " --address " + openRestaurant(t)
	exits(t, cli.ExitOK, "start split --input 13 --id t"+there)
	exits(t, cli.ExitOK, "raise t guests --data 3"+there)
	exits(t, cli.ExitEnded, "wait t"+there)
	for _, c := range []struct {
		line    string
		code    int
		pattern string
	}{
		{"timeline t", cli.ExitOK, `(?s)event guests .* activity look-up #1 .* attempt 1 on n .* failed: "no such table"`},
		{"timeline t -o json", cli.ExitOK, `"error": ?"no such table"`},
		{"timeline t --to 1", cli.ExitOK, `found no steps`},
		{"timeline t --from 99", cli.ExitOK, `found no steps`},
		{"timeline t --from 3 --to 2", cli.ExitUsage, `--to must not`},
		{"timeline nobody", cli.ExitNotFound, `nobody`},
		{"history t --failures --limit 1", cli.ExitOK, `^.* look-up \(task 1\) failed: no such table  input=13\n.*continue with --from \d`},
		{"history t --from -1 --limit 1 -o json", cli.ExitOK, `"text": ?"orchestration ended: failed"`},
		{"history t --match soup", cli.ExitOK, `no event of "t" matches`},
		{"history t --limit 501", cli.ExitUsage, `between 1 and 500`},
		{"history t --failures --export ff", cli.ExitUsage, `whole history`},
		{"history nobody --failures", cli.ExitNotFound, `nobody`},
	} {
		if got := exits(t, c.code, c.line+there); !regexp.MustCompile(c.pattern).MatchString(got) {
			t.Errorf("%s prints\n%s\nwant %s", c.line, got, c.pattern)
		}
	}
}
