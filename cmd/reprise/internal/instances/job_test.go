package instances

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// The text of a filter selects the same if it is used again.
func TestFilterText(t *testing.T) {
	period := client.Period{From: time.Unix(1, 5).UTC(), To: time.Unix(2, 0).UTC()}
	want := client.Filter{
		Status: []history.Status{history.Failed, history.Canceled}, Name: "o", Version: "v", IDPrefix: "p-", Tags: map[string]string{"a": "b", "c": "d"},
		Parent: "x", TopLevel: true, WaitsFor: "event:go", Failure: "stock", Release: "v2", Created: period, Changed: period, Completed: period,
		Where: []client.TagCondition{client.TagHasPrefix("a", "b"), client.TagAtLeast("n", 1e21), client.TagAbove("n", -1), client.TagAtMost("n", 0.5), client.TagBelow("t", period.From)},
	}
	all := reflect.ValueOf(want)
	for i := range all.NumField() {
		if all.Field(i).IsZero() {
			t.Errorf("add the field %s to this test, and to filterText", all.Type().Field(i).Name)
		}
	}
	var f filterFlags
	cmd := &cobra.Command{}
	f.flags(cmd)
	if err := cmd.ParseFlags(strings.Fields(strings.ReplaceAll(filterText(want), "'", ""))); err != nil {
		t.Fatal(err)
	}
	if got, err := f.filter(time.Now()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%s\nselects %+v, %v\nwant    %+v", filterText(want), got, err, want)
	}
	if got := filterText(client.Filter{Tags: map[string]string{"who": "Ann O'Hara"}}); got != `--tag 'who=Ann O'\''Hara'` {
		t.Errorf("for a shell: %s", got)
	}
}
