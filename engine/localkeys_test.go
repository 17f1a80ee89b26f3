package engine

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// keysAt runs steps at a format level, and returns their keys. "local" uses its key, and "activity" is only started.
func keysAt(t *testing.T, level int, steps string) (keys []string) {
	x := New(func(h *Handle) (history.Payload, *history.Failure) {
		for step := range strings.FieldsSeq(steps) {
			if step == "local" {
				h.RunLocal(&LocalTask{LocalTaskRun: history.LocalTaskRun{Name: step}})
			} else {
				keys = append(keys, history.TaskKey("x", h.Schedule(&history.TaskScheduled{Name: step}, nil).id))
			}
		}
		return nil, nil
	}, Identity{Instance: "i", Execution: "x"})
	x.SetFormatLevel(level)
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

func TestLocalKeysDoNotDependOnTheLevel(t *testing.T) {
	const steps = "activity local local local"
	if below, above := keysAt(t, history.EffectsLevel-1, steps), keysAt(t, history.EffectsLevel, steps); len(below) != 4 || !slices.Equal(below, above) {
		t.Errorf("the keys are %q below the level, and %q above it", below, above)
	}
}

func TestLocalActivitiesTakeNoKeyOfAnActivity(t *testing.T) {
	keys := keysAt(t, history.EffectsLevel, "local local activity local local activity activity local")
	if distinct := slices.Compact(slices.Sorted(slices.Values(keys))); len(distinct) != 8 {
		t.Errorf("the keys are %q", keys)
	}
}
