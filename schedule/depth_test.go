package schedule

import (
	"encoding/json"
	"strings"
	"testing"
)

// One deeply nested input must not make a list of schedules unreadable.
func TestDeepInput(t *testing.T) {
	for _, depth := range []int{9000, 9998, 10000, 10001} {
		input := strings.Repeat("[", depth) + strings.Repeat("]", depth)
		var got []View
		text, err := json.Marshal([]View{{Spec: Spec{Target: Target{Orchestration: "o", Input: []byte(input)}}}})
		if err == nil {
			err = json.Unmarshal(text, &got)
		}
		if err != nil || string(got[0].Spec.Target.Input) != input {
			t.Errorf("depth %d: the input was lost: %v", depth, err)
		}
	}
}
