package partition

import (
	"testing"

	"github.com/reprise-run/reprise/history"
)

// Each letter is a step, and the code names the newest three. A person dismisses all steps of the first turn. The
// step x has no ID.
func TestReportKnowsDismissedSteps(t *testing.T) {
	for _, c := range []struct {
		turns []string
		want  string
	}{
		{[]string{"abcd", "abcde"}, "e"},
		{[]string{"abcd", "abcdefgh"}, "fgh1 more"},
		{[]string{"abcd", "abcde", "abcd"}, ""},
		{[]string{"abcde", "abcf"}, "f"},
		{[]string{"abcde", "f"}, "f"},
		{[]string{"abc", "abcdefg", "abcdef"}, "def"},
		{[]string{"xxx", "xxxx"}, "x"},
	} {
		var all checks
		for i, turn := range c.turns {
			var steps []history.StepToCheck
			more := max(len(turn)-3, 0)
			for _, letter := range turn[more:] {
				step := history.StepToCheck{Step: string(letter), TaskID: letter}
				if letter == 'x' {
					step.TaskID = history.NoID
				}
				steps = append(steps, step)
			}
			if all.report(joinSteps(steps, []history.StepToCheck{{More: int64(more)}}[:min(more, 1)])); i == 0 {
				all.named, all.dismissed = nil, all.named
			}
		}
		got := ""
		for _, step := range all.named {
			if got += step.Step; step.More > 0 {
				got += step.String()
			}
		}
		if got != c.want {
			t.Errorf("after %v, it lists %q, want %q", c.turns, got, c.want)
		}
	}
}
