package workers

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/durabletask"
)

// If Python code ends before a step that the history has, its SDK loses the end, and answers with no action and no
// error. Code that waits for an event gives the same answer. So the same worker replays the history once more, cut
// before the last step. Code that fits asks for that step. Nothing of this second answer is recorded.

const lostEndMessage = "it ends before the last recorded step"

// checkEnd passes a reply on to [search.replied], after the second replay if it needs one.
func (s *search) checkEnd(c *candidate, r reply) {
	if !s.item.checksEnd || r.answer == nil || len(r.episode.Decided) > 0 || paceOf(c.Agent, false) != pooledPace {
		s.replied(c, r)
		return
	}
	cut, err := s.item.beforeLastStep()
	if err != nil {
		r = refusedBy(c.Name, "sent an answer that could not be checked: "+err.Error())
	}
	if cut == nil {
		s.replied(c, r)
		return
	}
	s.executor.ask(s.ctx, c, cut, func(second reply) {
		if m, ok := second.answer.(*durabletask.OrchestratorResponse); ok {
			isStep := func(a *durabletask.OrchestratorAction) bool { return a.GetCompleteOrchestration() == nil }
			r.lostEnd = !slices.ContainsFunc(m.GetActions(), isStep)
		} else {
			r = second
		}
		s.replied(c, r)
	})
}

// beforeLastStep returns the item with the cut history; nil if it has no step. Its only new event begins the turn,
// so the code knows that it replays.
func (it *item) beforeLastStep() (*item, error) {
	var request, past durabletask.OrchestratorRequest
	if err := proto.Unmarshal(it.Request, &request); err != nil {
		return nil, fmt.Errorf("decode the request: %w", err)
	}
	if err := proto.Unmarshal(it.Past, &past); err != nil {
		return nil, fmt.Errorf("decode the history: %w", err)
	}
	last := len(past.PastEvents) - 1
	// Python takes all unlocks of a section at the first one, so an unlock does not count as a step.
	for last >= 0 && (past.PastEvents[last].GetEventId() < 0 || past.PastEvents[last].GetEntityUnlockSent() != nil) {
		last--
	}
	if last < 0 {
		return nil, nil
	}
	past.PastEvents, request.NewEvents = past.PastEvents[:last], request.NewEvents[:1]
	cut := *it
	cut.Position.Cut = true
	var err error
	if cut.Request, err = proto.Marshal(&request); err != nil {
		return nil, fmt.Errorf("encode the request: %w", err)
	}
	if cut.Past, err = proto.Marshal(&past); err != nil {
		return nil, fmt.Errorf("encode the history: %w", err)
	}
	return &cut, nil
}
