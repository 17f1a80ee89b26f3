package history

import (
	"slices"
	"testing"
	"time"
)

func TestWithAttempt(t *testing.T) {
	var all []Attempt
	for n := range int32(30) {
		old, copied := all, slices.Clone(all)
		if all = WithAttempt(all, Attempt{Number: n + 1}); !slices.Equal(old, copied) {
			t.Fatalf("attempt %d changed the earlier list", n+1)
		}
	}
	want := []int32{1, 2, 3, 24, 25, 26, 27, 28, 29, 30}
	if !slices.EqualFunc(all, want, func(a Attempt, n int32) bool { return a.Number == n }) {
		t.Errorf("%v, want the numbers %v", all, want)
	}
}

func TestOlderWorkersTakeTheReleaseForAPartOfTheNode(t *testing.T) {
	stored := func(a Attempt) []byte { return EncodeEvents([]Event{{Body: &TaskCompleted{Attempts: []Attempt{a}}}}) }
	if got, known := stored(Attempt{Node: "w1", Release: "v2"}), stored(Attempt{Node: "w1\x00v2"}); !slices.Equal(got, known) {
		t.Errorf("got %x, want %x", got, known)
	}
}

func TestFirstAttemptIsSmall(t *testing.T) {
	size := func(all ...Attempt) int { return len(EncodeEvents([]Event{{Body: &TaskCompleted{Attempts: all}}})) }
	if n := size(Attempt{Number: 1, Node: "n1", Took: time.Second}) - size(); n > 12 {
		t.Errorf("it takes %d bytes", n)
	}
}
