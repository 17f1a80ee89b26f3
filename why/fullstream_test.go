package why

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// A restart would pay again, because no saga has undone the payment.
func TestFullStreamNeedsOtherCodeAndARewind(t *testing.T) {
	a := atRest(advisor{id: "x"}, Facts{Status: history.Failed, Failure: &history.Failure{Type: history.FailureStreamFull}})
	if last := a.Advice[len(a.Advice)-1]; len(a.Advice) != 2 || !slices.Contains(last.Command, "rewind") {
		t.Errorf("the advice is %+v", a.Advice)
	}
}

func TestRefusedRewindKeepsTheAdviceForTheCause(t *testing.T) {
	refuse := func(history.InstanceID, history.Change) (history.Preview, error) {
		return history.Preview{Refusal: "no"}, nil
	}
	a := atRest(advisor{id: "x"}, Facts{Status: history.Failed, Preview: refuse, Failure: &history.Failure{Type: history.FailureStreamFull}})
	if last := a.Advice[len(a.Advice)-1]; !strings.Contains(last.Text, "adds nothing more") || !slices.Contains(last.Command, "--dry-run") {
		t.Errorf("the advice is %+v", a.Advice)
	}
}
