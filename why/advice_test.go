package why

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

func TestCommandsNameTheReleaseAndTheHub(t *testing.T) {
	for want, why := range map[string]reason.Reason{
		"reprise|withdraw|v 2|--undo|--task-hub|shop":   reason.Withdrawn.With("v 2"),
		"reprise|withdraw|v2|--undo|--task-hub|shop":    reason.KeptForRelease.With("v2"),
		"reprise|withdraw|--move|--task-hub|shop|--|-2": reason.KeptForRelease.With("-2"),
		"reprise|canary|--task-hub|shop|--|-2|0":        reason.KeptForRelease.With("-2"),
	} {
		c := waits("activity:ship").Causes[0]
		c.State, c.Code, c.Subject = history.ActivityUnbound, string(why.Code), why.Subject
		all := advisor{"shop", "x"}.on(c)
		if !slices.ContainsFunc(all, func(a Advice) bool { return strings.Join(a.Command, "|") == want }) {
			t.Errorf("the advice lacks %s: %v", want, all)
		}
	}
}

func TestAGraceIsNoTimeLimitOfAnUpdate(t *testing.T) {
	for state, want := range map[history.CauseState]int{"": 2, history.StepRunsOn: 1} {
		f := Facts{Causes: []history.Cause{{Kind: history.WaitsForTimer, State: state}, {Kind: history.WaitsForUpdate, Target: "sign"}}}
		if all := advise("shop", trail{links: []Link{{Instance: "x", Cause: f.Causes[0]}}}, f); len(all) != want {
			t.Errorf("the advice for a timer in state %q: %v", state, all)
		}
	}
}
