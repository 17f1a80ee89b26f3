package engine

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// keysOf runs steps, and returns their keys. "local" uses its key, and "activity" is only started.
func keysOf(t *testing.T, steps string) (keys []string) {
	x := New(func(h *Handle) (history.Payload, *history.Failure) {
		for step := range strings.FieldsSeq(steps) {
			if step == "local" {
				h.Locals().RunLocal(&LocalTask{LocalTaskRun: history.LocalTaskRun{Name: step}})
			} else {
				keys = append(keys, history.TaskKey("x", h.Schedule(&history.TaskScheduled{Name: step}, nil).id))
			}
		}
		return nil, nil
	}, Identity{Instance: "i", Execution: "x"})
	x.SetLocalRunner(func(task LocalTask) (history.Payload, *history.Failure, error) {
		if task.Uncommitted {
			return nil, nil, ErrCommitFirst
		}
		keys = append(keys, task.Key)
		return nil, nil, nil
	})
	arrived := []history.Event{{ID: history.NoID, Body: history.OrchestratorStarted{}}, {ID: history.NoID, Body: &history.ExecutionStarted{ExecutionID: "x"}}}
	for ; !x.Ended(); arrived = arrived[:1] {
		if _, err := x.Run(arrived); err != nil {
			t.Fatal(err)
		}
	}
	return keys
}

// Release 0.4 made no pause before a local activity, and has handed out these keys.
func TestLocalKeysDoNotCountPauses(t *testing.T) {
	if got, want := keysOf(t, "activity local local local"), []string{"x/0", "x/1", "x/2", "x/3"}; !slices.Equal(got, want) {
		t.Errorf("the keys are %q, want %q", got, want)
	}
}

func TestLocalActivitiesTakeNoKeyOfAnActivity(t *testing.T) {
	keys := keysOf(t, "local local activity local local activity activity local")
	if distinct := slices.Compact(slices.Sorted(slices.Values(keys))); len(distinct) != 8 {
		t.Errorf("the keys are %q", keys)
	}
}
