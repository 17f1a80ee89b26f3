package instances

import (
	"bytes"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// TestStatusNamesFailedActivities: the activities are in the failures that the error of the orchestrator
// wraps.
func TestStatusNamesFailedActivities(t *testing.T) {
	var out bytes.Buffer
	p := &cli.Program{Stdout: &out}
	err := printStatus(p, client.Instance{ID: "o1", Status: history.Failed, Failure: &history.Failure{
		Message: "two problems", Inner: []*history.Failure{
			{Type: history.FailurePanic, Stack: "shop.Charge\n\t/src/card.go:42\nmain.main", Activity: &history.FailedActivity{Instance: "o1", TaskID: 3, Name: "charge", Attempts: 2}},
			{Message: "no stock", Activity: &history.FailedActivity{Instance: "o1-child", TaskID: 0, Name: "reserve", Attempts: 1}},
		},
	}})
	got := strings.Join(strings.Fields(out.String()), " ")
	want := "Failure two problems Activity charge #3, attempt 2 Failed at shop.Charge (/src/card.go:42) Activity reserve #0 of o1-child, attempt 1"
	if err != nil || !strings.Contains(got, want) {
		t.Errorf("it says\n%s\nwant %s; %v", out.String(), want, err)
	}
}
