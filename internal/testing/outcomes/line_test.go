//go:build long

package outcomes

import "testing"

func TestUrgentRunsAndFreedPlaces(t *testing.T) {
	steps := []Step{step(Start, Aside), step(Start), step(Start, Urgent, Aside), step(Start, ByParent), step(Start, Urgent, ByParent), step(Start, Urgent)}
	for _, policy := range []features{nil, {Frees}, {Frees, TwoPlaces}, {Frees, CancelOldest}, {Frees, CancelAside}, {Frees, RefuseWhenFull}} {
		check(t, Case{Programs: []Program{{Number: 16, Scene: Line, With: policy, Steps: steps}}})
	}
}
