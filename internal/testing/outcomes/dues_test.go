//go:build long

package outcomes

import "testing"

// Retention deletes the first run, and keeps the second one for its unread events.
func TestDuesCountOnce(t *testing.T) {
	check(t, Case{Programs: []Program{
		{Scene: Dues, Steps: []Step{step(Signal, BrokenOff), step(Book, BrokenOff)}},
		{Number: 1, Scene: Dues, Steps: []Step{step(Raise, BrokenOff), step(Raise)}},
	}})
}
