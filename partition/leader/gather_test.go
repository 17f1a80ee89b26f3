package leader

import (
	"testing"
	"time"
)

func TestGatheringWaitsForCallersOfEntities(t *testing.T) {
	received, written := map[*inLane]uint64{{}: 1}, map[*outLane]uint64{{}: 1}
	calls := &entry{turns: 4, ranEntity: true, received: received, written: written}
	signals := &entry{turns: 4, ranEntity: true, received: received}
	children := &entry{turns: 4, received: received, written: written}
	oneCall := &entry{turns: 1, ranEntity: true, received: received, written: written}
	const fast, slow = time.Millisecond, time.Second
	for name, c := range map[string]struct {
		committed []*entry
		took      time.Duration
		openTurns int
		want      time.Duration
	}{
		"fewer turns than before": {committed: []*entry{calls}, took: fast, openTurns: 3, want: 2 * fast},
		"as many turns as before": {committed: []*entry{calls}, took: fast, openTurns: 4, want: fast},
		"the disk is slow":        {committed: []*entry{calls}, took: slow, want: longestEntityGathering},
		"the calls have ended":    {committed: []*entry{calls, {turns: 4}}, took: fast, want: fast},
		"signals":                 {committed: []*entry{signals}, took: fast, want: fast},
		"children":                {committed: []*entry{children}, took: fast, want: fast},
		"one call at a time":      {committed: []*entry{oneCall}, took: fast, want: 0},
	} {
		var g gathering
		for _, e := range c.committed {
			g.committed(e, c.took, 0)
		}
		if got := g.end(&entry{turns: c.openTurns}); got != c.want {
			t.Errorf("%s: the next entry may leave after %v, want %v", name, got, c.want)
		}
	}
}
