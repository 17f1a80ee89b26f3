package leader

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

func (s *story) rewind(c storyCommand) {
	req := api.RewindRequest{Instance: ref(c.arg(0)), Run: c.run(), Reason: c.opt("reason"), Identity: s.identity(c.t, c.opt)}
	if from := c.opt("from"); from != "" {
		req.Guard = &history.Guard{From: from}
	}
	for _, choice := range history.Choices() {
		if step := c.opt(string(choice)); step != "" {
			req.Guard = req.Guard.With(history.Decision{Choice: choice, Step: step})
		}
	}
	go func() { s.heard("rewound %s: %v", req.Instance.ID, s.leader.Rewind(context.Background(), req)) }()
}

// pool runs so many activities, two at a time, and fails after all of them if one has failed.
func pool(s *seen, arg string) []history.Body {
	n, begun, over := number(arg), 0, 0
	var want []history.Body
	next := func() {
		if begun < n {
			want = append(want, &history.TaskScheduled{Name: "step", Input: fmt.Appendf(nil, "%d", begun)})
			begun++
		}
	}
	next()
	next()
	var failure *history.Failure
	for _, e := range s.events {
		switch b := e.Body.(type) {
		case *history.TaskCompleted:
			over++
			next()
		case *history.TaskFailed:
			over++
			failure = b.Failure
			next()
		}
	}
	switch {
	case over < n:
		return want
	case failure != nil:
		return append(want, &history.ExecutionCompleted{Status: history.Failed, Failure: failure})
	}
	return append(want, done("all"))
}

// pay charges a card. If that fails, it sends a bill instead. Then it ships.
func pay(s *seen, _ string) []history.Body {
	want := []history.Body{&history.TaskScheduled{Name: "charge"}}
	if s.ended[0] == nil {
		return want
	}
	if _, failed := outcomeOf(s.ended[0]); failed != nil {
		want = append(want, &history.TaskScheduled{Name: "bill"})
		if s.ended[1] == nil {
			return want
		}
	}
	ship := int32(len(want))
	want = append(want, &history.TaskScheduled{Name: "ship"})
	if s.ended[ship] == nil {
		return want
	}
	if _, failed := outcomeOf(s.ended[ship]); failed != nil {
		return append(want, failed)
	}
	return append(want, done("shipped"))
}

// audit runs an activity, and reports if that has failed. Its own error does not say why.
func audit(s *seen, _ string) []history.Body {
	want := []history.Body{&history.TaskScheduled{Name: "check"}}
	if s.ended[0] == nil {
		return want
	}
	if _, failed := outcomeOf(s.ended[0]); failed == nil {
		return append(want, done("fine"))
	}
	want = append(want, &history.TaskScheduled{Name: "report"})
	if s.ended[1] == nil {
		return want
	}
	return append(want, &history.ExecutionCompleted{Status: history.Failed, Failure: &history.Failure{Message: "1 failed"}})
}
