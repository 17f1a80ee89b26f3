package history

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

func TestJoinGroups(t *testing.T) {
	each := func(runs int64, format, names string) map[string]int64 {
		sizes := make(map[string]int64)
		for name := range strings.SplitSeq(names, ",") {
			sizes[strings.ReplaceAll(format, "%", name)] = runs
		}
		return sizes
	}
	both := func(a, b map[string]int64) map[string]int64 { maps.Copy(a, b); return a }
	const few, many = "alice,bob,Acme Corp", "alice,bob,carol,dave,erin,frank"
	for _, c := range []struct {
		sizes map[string]int64
		want  string // empty: all stay apart
	}{
		{each(2, "customer % has no card", few), "map[customer <name> has no card:6]"},
		{each(1, "mail to %: user % is unknown", many), "map[mail to <name>: user <name> is unknown:6]"},
		{each(2, `no customer "%"`, few), "map[no customer <name>:6]"},
		{each(1, "unknown customer %", many), "map[unknown customer <name>:6]"},
		{each(1, "GET /users/%/card: HTTP 503", many), "map[GET /users/<name>/card: HTTP 503:6]"},
		{both(each(1, "% has no card", many), each(2, "% has no address", many)), "map[<name> has no address:12 <name> has no card:6]"},
		{both(each(1, "% got HTTP 503", many), each(2, "% got HTTP 402", many)), "map[<name> got HTTP 402:12 <name> got HTTP 503:6]"},
		{
			both(each(1, `% is unknown (activity "a")`, many), each(2, `% is unknown (activity "b")`, many)),
			`map[<name> is unknown (activity "a"):6 <name> is unknown (activity "b"):12]`,
		},
		{each(4, "customer % has no card", "<name>,bob"), "map[customer <name> has no card:8]"}, // a partition has joined some
		{each(1, "customer % has no card", "alice,bob"), ""},
		{each(10, "the gateway reports % for order #", "insufficient funds,fraud,timeout"), ""},
		{each(10, "the % is not reachable", "bank,database,warehouse"), ""},
		{each(3, `the bank refuses with the code "%"`, "expired_card,stolen_card,try_again"), ""},
		{both(each(1, "a % card was refused", "stolen,lost,blocked,frozen,replaced"), each(9, "a % card was refused", "valid")), ""},
		{each(1, "dial tcp: connection %", "refused,reset,closed"), ""},
		{each(20, "the card was %", "declined,stolen,blocked,lost,replaced,frozen"), ""},
		{each(1, "the bank said: HTTP %", "500,502,503,504,402,404,409"), ""},
		{each(1, `no answer (activity "%")`, many), ""},
	} {
		got, joined := make(map[string]int64), JoinGroups(c.sizes)
		for group, text := range joined {
			got[text] += c.sizes[group]
			message, activity := cutActivity(group)
			if f := (Failure{Message: message, Activity: &FailedActivity{Name: activity}}); !f.Mentions(text) {
				t.Errorf("%q does not find %q", text, group)
			}
		}
		for group, n := range c.sizes {
			if joined[group] == "" {
				got[group] += n
			}
		}
		if c.want == "" && len(joined) > 0 || c.want != "" && fmt.Sprint(got) != c.want {
			t.Errorf("%v became %v, want %s", c.sizes, got, c.want)
		}
	}
}
