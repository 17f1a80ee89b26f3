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
		declared = append(declared, Action(m[1]))
	}
	if slices.Sort(declared); !slices.Equal(JobActions(), declared) {
		t.Errorf("internal/actions has rows for %q, want %q", JobActions(), declared)
	}
	for _, row := range actions.Table {
		c := Change{Action: Action(row.Name)}
		if row.Event {
			c.Event = "go"
		}
		if row.Outcome {
			c.Data = JSONPayload("1")
		}
		if c.Action == Fork {
			c.Guard = &Guard{From: "pay"}
		}
		var f Filter
		if row.Activities {
			f.WaitsFor = "activity:charge"
		}
		f, err := c.Fitting(f)
		if err != nil || !slices.EqualFunc(f.Status, row.Statuses, func(s Status, name string) bool { return s.String() == name }) {
			t.Errorf("%s selects %v, %v; want %v", row.Name, f.Status, err, row.Statuses)
		}
		if row.Effect == "" {
			t.Errorf("%s does not say what its job does", row.Name)
		}
	}
}
