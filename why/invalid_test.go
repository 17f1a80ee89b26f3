package why

import (
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestNewStartIsAdvisedForAnUnreadInputOnlyWithoutSteps(t *testing.T) {
	for steps, want := range []bool{true, false} {
		preview := func(history.InstanceID, history.Change) (history.Preview, error) {
			return history.Preview{Plan: &history.Plan{Guarded: true, Steps: make([]history.PlannedStep, steps)}}, nil
		}
		a := advisor{"default", "a"}.onFailed(Facts{Failure: &history.Failure{Code: "reprise.payload"}, Preview: preview})
		if got := slices.Contains(a.Advice[0].Command, "--replace"); got != want {
			t.Errorf("after %d steps, the advice is %+v", steps, a.Advice)
		}
	}
}
