package schedule

import (
	"testing"
	"time"
)

func TestNextTimesEndWithTheLastRun(t *testing.T) {
	for runs, want := range map[int64]int{0: 5, 2: 0, 3: 1, 6: 4, 100: 5} {
		s := State{Spec: Spec{Every: Duration(time.Hour), Runs: runs}, Counted: 2}
		if got := s.View(epoch).Next; len(got) != want {
			t.Errorf("after 2 of %d runs: %v, want %d times", runs, got, want)
		}
	}
}
