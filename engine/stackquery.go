package engine

import (
	"encoding/json"
	"maps"
	"path"
	"runtime"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Bounds of the answer to [history.StackQuery]: how many coroutines it looks at, how many different stacks it has, and
// the frames of each.
const maxDescribed, maxStacks, maxFrames = 1000, 50, 20

// answerStack answers [history.StackQuery]. Each coroutine wakes up where it waits, reads its own stack, and waits
// again. No code of the user runs.
func (x *Execution) answerStack() (history.Payload, *history.Failure, error) {
	if p := x.guest.broken(); p != nil && !x.ended {
		return nil, &history.Failure{Message: p.Error() + "; its next turn parks it"}, nil
	}
	s := history.Stack{Queries: slices.Sorted(maps.Keys(x.queries))}
	if !x.ended && x.next != nil {
		s.Updates, s.Coroutines = x.updates.handledUpdates(), []history.Coroutine{x.stackOf(x.next)}
		x.wakeAll()
		for i, c := range x.coroutines {
			switch {
			case c.ended:
			case i >= maxDescribed || len(s.Coroutines) == maxStacks:
				s.More++
			case c.yield == nil: // it would begin
				s.Coroutines = withCoroutine(s.Coroutines, history.Coroutine{Count: 1})
			default:
				s.Coroutines = withCoroutine(s.Coroutines, x.stackOf(c.next))
			}
		}
	}
	answer, err := json.Marshal(s)
	return answer, nil, err
}

// stackOf describes the coroutine that next resumes. That must be in [Execution.block].
func (x *Execution) stackOf(next func() (struct{}, bool)) (c history.Coroutine) {
	x.describe = &c
	defer func() { x.describe = nil }()
	next()
	return c
}

// withCoroutine adds a coroutine. The first of all is the orchestrator, which stays apart.
func withCoroutine(all []history.Coroutine, c history.Coroutine) []history.Coroutine {
	for i := 1; i < len(all); i++ {
		if all[i].WaitsIn == c.WaitsIn && slices.Equal(all[i].Frames, c.Frames) {
			all[i].Count++
			return all
		}
	}
	return append(all, c)
}

// waitingHere describes the calling coroutine.
func waitingHere() history.Coroutine {
	c := history.Coroutine{Count: 1}
	frames(func(f runtime.Frame) bool {
		switch {
		case isMark(f):
			return false
		case isUsers(f):
			c.Frames = append(c.Frames, history.Frame{Function: f.Function, File: f.File, Line: f.Line})
		case len(c.Frames) == 0:
			c.WaitsIn = path.Base(strings.ReplaceAll(f.Function, "[...]", ""))
		}
		return len(c.Frames) < maxFrames
	})
	return c
}
