package rewindways

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestAGuardBecomesTheFlagsFromWhichItWasRead(t *testing.T) {
	for query, want := range map[string]string{
		"":                                      "[] <nil>",
		"from=ask&drop=approved":                "[--from ask --drop approved] <nil>",
		"from-last=ask&redo=-x":                 "[--from-last ask --redo=-x] <nil>",
		"from-release=v2&with-parents=true":     "[--from-release v2 --with-parents] <nil>",
		"from-first=ask&with-parents=false":     "[--from-first ask] <nil>",
		"from=1&from-first=ask":                 "--from and --from-first name two points",
		"from=1&from=2":                         "two points",
		"from-release=":                         "--from-release is empty",
		"with-parents=perhaps":                  "--with-parents: ",
		"from=1&deliver=approved&drop=approved": "contradict",
	} {
		values, _ := url.ParseQuery(query)
		g, err := ReadGuard(func(name string) []string { return values[name] }, "--")
		if got := fmt.Sprint(Flags(history.Change{Guard: g}), err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}
