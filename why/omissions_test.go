package why

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

func TestSkipsAndCancellationsAreNamed(t *testing.T) {
	with := func(f Facts, change func(*Facts)) Facts { change(&f); return f }
	skips := func(f *Facts) {
		f.Untaken = []history.Untaken{{Name: "payed"}, {Name: "paid", Skipped: "no number"}}
	}
	canceled := func(f *Facts) { f.Canceling = true }
	for _, c := range []struct {
		facts Facts
		want  []string
	}{
		{with(waits("event:paid"), skips), []string{`not taken it: event "payed"`, `a has skipped event "paid"`, "no number"}},
		{with(waits("timer"), skips), []string{`a has skipped event "paid"`}},
		{with(Facts{Status: history.Completed}, skips), []string{`not taken it: event "payed"`, `a has skipped event "paid"`}},
		{with(waits("queue:q"), canceled), []string{"a was canceled, but its code needs the place", "reprise terminate a"}},
		{with(waits("activity:undo"), canceled), []string{"a was canceled, but its code has not ended"}},
		{with(waits("queue:q"), func(f *Facts) { f.Deadline = time.Unix(60, 0) }), []string{"at its deadline, 1970-01-01T00:01:00Z"}},
		{Facts{Status: history.Canceled, Failure: &history.Failure{Message: "a newer run needs its place"}}, []string{"a newer run needs its place"}},
		{Facts{Status: history.Canceled, Failure: &history.Failure{Message: history.EncryptedText}}, []string{"If a reason was given"}},
		{Facts{Causes: []history.Cause{{Kind: history.WaitsForCode, State: history.CodePanicked, Reason: "the orchestrator panicked at pay.go:1: encrypted"}}},
			[]string{"has the stack", "also encrypted ones", "let-fail"}},
	} {
		a, err := Explain("default", "a", world{"a": c.facts}.look)
		for _, want := range c.want {
			if got := fmt.Sprint(a, a.Advice); err != nil || !strings.Contains(got, want) {
				t.Errorf("%s, %v\nwant %s", got, err, want)
			}
		}
	}
}
