package main

import (
	"regexp"
	"testing"
)

func TestTimelineAndHistoryPages(t *testing.T) {
	there := " --address " + openRestaurant(t)
	exits(t, exitOK, "start split --input 13 --id t"+there)
	exits(t, exitOK, "raise t guests --data 3"+there)
	exits(t, exitEnded, "wait t"+there)
	for _, c := range []struct {
		line    string
		code    int
		pattern string
	}{
		{"timeline t", exitOK, `(?s)event guests .* activity look-up #0 .* attempt 1 on n .* failed: "no such table"`},
		{"timeline t -o json", exitOK, `"error": ?"no such table"`},
		{"timeline t --to 1", exitOK, `found no steps`},
		{"timeline t --from 99", exitOK, `found no steps`},
		{"timeline t --from 3 --to 2", exitUsage, `--to must not`},
		{"timeline nobody", exitNotFound, `nobody`},
		{"history t --failures --limit 1", exitOK, `^.* look-up \(task 0\) failed: no such table  input=13\n.*continue with --from \d`},
		{"history t --from -1 --limit 1 -o json", exitOK, `"text": ?"orchestration ended: failed"`},
		{"history t --match soup", exitOK, `no event of "t" matches`},
		{"history t --limit 501", exitUsage, `between 1 and 500`},
		{"history t --failures --execution ff", exitUsage, `whole history`},
		{"history nobody --failures", exitNotFound, `nobody`},
	} {
		if got := exits(t, c.code, c.line+there); !regexp.MustCompile(c.pattern).MatchString(got) {
			t.Errorf("%s prints\n%s\nwant %s", c.line, got, c.pattern)
		}
	}
}
