package stepnames

import (
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Undone names all the steps, unlike [history.UndoneText]. There must be one at least.
func Undone(steps []history.UndoneStep) string {
	var names []string
	count := make(map[string]int)
	for _, s := range steps {
		if count[s.Step]++; count[s.Step] == 1 {
			names = append(names, s.Step)
		}
	}
	for i, name := range names {
		if n := count[name]; n > 1 {
			names[i] = fmt.Sprintf("%s (%d times)", name, n)
		}
	}
	if len(steps) >= history.MaxReruns {
		names = append(names, "perhaps more, which only the history shows")
	}
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}
