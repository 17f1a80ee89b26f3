package why

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestAdviceFollowsTheObjection(t *testing.T) {
	for objection, want := range map[history.Objection]string{
		"":           "rewind a",
		"repeats":    "rewind a --allow-repeats --dry-run",
		"undone":     "rewind a --undone redo; rewind a --undone keep",
		"impossible": "history a",
		"displaced":  "restart a --allow-repeats",
		"no plan":    "rewind a --dry-run",
	} {
		preview := func(history.InstanceID, history.Change) (history.Preview, error) {
			p := history.Preview{Refusal: string(objection), Plan: &history.Plan{Guarded: true}}
			if objection == "no plan" {
				p.Plan = nil
			} else if objection != "" {
				p.Plan.Object(objection)
			}
			return p, nil
		}
		a := advisor{"default", "a"}.onFailed(Facts{Failure: &history.Failure{}, Preview: preview})
		var commands []string
		for _, one := range a.Advice[1:] {
			if len(one.Command) > 0 {
				commands = append(commands, strings.Join(one.Command[1:], " "))
			}
			if strings.Contains(a.String()+one.Text, "--") || strings.Contains(one.Text, "new idempotency keys") != slices.Contains(one.Command, "redo") {
				t.Errorf("%s\n%v", a, one)
			}
		}
		if got := strings.Join(commands, "; "); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestNoRewindIsAdvisedWithoutItsPlan(t *testing.T) {
	preview := func(history.InstanceID, history.Change) (history.Preview, error) {
		return history.Preview{}, errors.New("too slow")
	}
	a := advisor{id: "a"}.onFailed(Facts{Failure: &history.Failure{}, Preview: preview})
	if !strings.Contains(a.String(), "too slow") || len(a.Advice) != 2 || !slices.Contains(a.Advice[1].Command, "--dry-run") {
		t.Errorf("%s\n%v", a, a.Advice)
	}
}

func TestHeldWorkHidesTimersButNoSteps(t *testing.T) {
	for other, want := range map[string]string{"timer": "a:decision", "activity:x": "a:activity"} {
		f := waits("decision", other)
		f.Causes[0].State = history.WorkHeld
		if a, err := Explain("default", "a", world{"a": f}.look); err != nil || chainOf(a) != want {
			t.Errorf("%s, %v; want %s", chainOf(a), err, want)
		}
	}
}

func TestAPanicIsNoLostWorker(t *testing.T) {
	c := history.Cause{Kind: history.WaitsForActivity, Attempt: 2, LastFailure: "panic: no map", Lost: true, OnGoWorker: true}
	if got := strings.Join(details(c, Facts{}), " "); strings.Contains(got, "lost") || !strings.Contains(got, "may have had its effect") {
		t.Error(got)
	}
}

func TestUndoneStepsAreNamedWithoutAPlan(t *testing.T) {
	preview := func(history.InstanceID, history.Change) (history.Preview, error) {
		return history.Preview{Refusal: "no", Undone: []history.UndoneStep{{Step: "pay"}}}, nil
	}
	if a := (advisor{id: "a"}).onFailed(Facts{Failure: &history.Failure{}, Preview: preview}); !strings.Contains(a.String(), "A saga has run the undo") {
		t.Error(a)
	}
}

func TestNoDeploymentIsAdvisedForARecordedStep(t *testing.T) {
	for _, recorded := range []bool{false, true} {
		_, advice := advisor{id: "a"}.onDecision(history.Cause{}, Facts{Preview: func(history.InstanceID, history.Change) (history.Preview, error) {
			return history.Preview{Plan: &history.Plan{Stage: history.PlanParked, Recorded: recorded}}, nil
		}})
		if strings.Contains(advice[0].Text, "deploy") == recorded {
			t.Errorf("recorded: %t, advice: %v", recorded, advice)
		}
	}
}
