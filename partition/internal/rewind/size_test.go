package rewind

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

// A copy of the set for each step would take quadratic time.
func TestClaimCopiesNothing(t *testing.T) {
	var marks []*Mark
	for i := range int32(100) {
		marks = append(marks, &Mark{Step: &history.PlannedStep{Number: i}, InForce: true, rewind: 1})
	}
	c, g := newClaims(1), &history.Guard{}
	c.Recount(marks, g)
	clone := c.Clone()
	allocations := testing.AllocsPerRun(len(marks)-1, func() { // it runs once more
		c.Claim(marks[0], g)
		marks = marks[1:]
	})
	if allocations > 0 || !c.AllClaimed() || clone.unclaimed[0] == 0 {
		t.Errorf("%v allocations for each step; %x is left, and %x in a clone", allocations, c.unclaimed, clone.unclaimed)
	}
}

// The code may have put the time of any of them into an input.
func TestTimesOfManyEpisodesAreKept(t *testing.T) {
	w := &Plan{Past: NewPast("")}
	for i := range int64(30_000) {
		w.Past.Rows = append(w.Past.Rows, []history.Event{{ID: history.NoID, Time: time.Unix(i, 0), Body: history.OrchestratorStarted{}}})
	}
	if note, err := w.Note(); err != nil || len(note.Times) != len(w.Past.Rows) {
		t.Errorf("%d times of %d are kept: %v", len(note.Times), len(w.Past.Rows), err)
	}
}
