package history

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/internal/actions"
)

func TestEachActionHasARow(t *testing.T) {
	source, err := os.ReadFile("change.go")
	if err != nil {
		t.Fatal(err)
	}
	var declared []Action
	for _, m := range regexp.MustCompile(` Action = "(.*)"`).FindAllSubmatch(source, -1) {
		if a := Action(m[1]); a != RetryNow {
			declared = append(declared, a)
		}
	}
	if slices.Sort(declared); !slices.Equal(JobActions(), declared) {
		t.Errorf("internal/actions has rows for %q, want %q", JobActions(), declared)
	}
	for _, row := range actions.Table {
		c := Change{Action: Action(row.Name)}
		if row.Event {
			c.Event = "go"
		}
		f, err := c.Fitting(Filter{})
		if err != nil || !slices.EqualFunc(f.Status, row.Statuses, func(s Status, name string) bool { return s.String() == name }) {
			t.Errorf("%s selects %v, %v; want %v", row.Name, f.Status, err, row.Statuses)
		}
		if row.Effect == "" {
			t.Errorf("%s does not say what its job does", row.Name)
		}
	}
}
