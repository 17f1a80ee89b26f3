package workers

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// An SDK keeps external events to itself until the code asks for them. A wrapper names those that the code
// has not read, so that they move on to the next run or are listed, as with code in Go.

// raisedEvents are the external events in the history of an execution.
type raisedEvents struct {
	all      []raisedEvent // by [history.EventNumber]
	turnFrom int           // the first of the newest turn
	// left is what the code has not read after the newest turn, and leftBefore after the one before.
	left, leftBefore *history.LeftEvents
	// unread is what the wrapper names in this turn. It does not count reserved events.
	unread []int
}

type raisedEvent struct {
	history.Untaken
	reserved, hasStart bool
}

// follow must get all events of the history.
func (r *raisedEvents) follow(e history.Event) error {
	switch b := e.Body.(type) {
	case history.OrchestratorStarted:
		note, err := e.Note()
		if err != nil {
			return fmt.Errorf("read the note of a turn: %w", err)
		}
		r.left, r.leftBefore, r.turnFrom, r.unread = note.Left, r.left, len(r.all), nil
	case *history.ExecutionSuspended, *history.ExecutionResumed: // that was no turn of the code
		r.left = r.leftBefore
	case *history.EventRaised:
		u, _ := history.UntakenOf(e)
		r.all = append(r.all, raisedEvent{u, isReservedEvent(b), e.HasNote()})
	}
	return nil
}

// report adds the events that the code has not read to an episode. hasRun is false if the code has not reached this turn.
func (r *raisedEvents) report(episode *history.Episode, hasRun bool) {
	numbers, count := r.stillLeft()
	if hasRun {
		numbers = r.named()
		count = len(numbers)
	}
	if count == 0 {
		return
	}
	oldest, end := slices.Clone(numbers[:min(len(numbers), history.MaxUntaken)]), episode.Completion()
	var list []history.Untaken
	for _, n := range oldest {
		list = append(list, r.all[n].Untaken)
	}
	if hasRun && count > history.MaxUntaken && (end == nil || end.Status != history.ContinuedAsNew) {
		r.addUnseen(episode, numbers)
	}
	switch {
	case end == nil: // Buffered would count toward a limit that spares awaited events, and workers do not name those
		r.left = &history.LeftEvents{Count: count, Oldest: oldest}
		episode.Unread, episode.OldestUnread, episode.Left = count, list, r.left
		numbers = slices.DeleteFunc(numbers, func(n history.EventNumber) bool { return int(n) < r.turnFrom })
	case end.Status != history.ContinuedAsNew:
		episode.Buffered, episode.Untaken = count, list
	case len(episode.Carried) != count: // the starts would go to the wrong events
		return
	}
	if hasRun && slices.ContainsFunc(numbers, func(n history.EventNumber) bool { return r.all[n].hasStart }) {
		r.addUnseen(episode, numbers)
	}
}

func (r *raisedEvents) addUnseen(episode *history.Episode, numbers []history.EventNumber) {
	for _, n := range numbers {
		episode.Unseen.Add(false, len(r.all)-1-int(n))
	}
}

// named returns the events that the wrapper names, oldest first.
func (r *raisedEvents) named() (numbers []history.EventNumber) {
	if len(r.unread) == 0 {
		return nil
	}
	slices.Sort(r.unread)
	shown := 0
	for n, e := range r.all {
		if e.reserved {
			continue
		}
		if _, unread := slices.BinarySearch(r.unread, shown); unread {
			numbers = append(numbers, history.EventNumber(n))
		}
		shown++
	}
	return numbers
}

// stillLeft returns the oldest of the events that were unread before this turn, and those of this turn.
func (r *raisedEvents) stillLeft() (numbers []history.EventNumber, count int) {
	if before := r.leftBefore; before != nil {
		numbers = slices.DeleteFunc(slices.Clone(before.Oldest), func(n history.EventNumber) bool { return int(n) >= r.turnFrom })
		count = before.Count
	}
	for n := r.turnFrom; n < len(r.all); n++ {
		if !r.all[n].reserved {
			numbers, count = append(numbers, history.EventNumber(n)), count+1
		}
	}
	return numbers, count
}
