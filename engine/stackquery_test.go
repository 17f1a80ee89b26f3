package engine

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func waitUntil(h *Handle, done *bool) { h.Wait(func() bool { return *done }) }

// The query works at each kind of wait, runs no code, and leaves the execution as it was.
func TestStackQuery(t *testing.T) {
	ran := 0
	program := func(h *Handle) (history.Payload, *history.Failure) {
		done := false
		h.Inbox().Receive("go", func(*Promise) { done = true })
		h.Go(func() { ran++ })
		for range 3 {
			h.Go(func() { ran++; waitUntil(h, &done) })
		}
		h.Go(func() { h.x.locals.pauseBefore("local"); waitUntil(h, &done) })
		h.Go(func() { ran++ })
		waitUntil(h, &done)
		return nil, nil
	}
	x, begin := afterReplay(t, program, nil), history.Event{ID: history.NoID, Body: history.OrchestratorStarted{}}
	for _, step := range []struct {
		arrives history.Body
		want    string
	}{
		{&history.ExecutionStarted{}, "1 engine.(*Handle).Wait 2, 3 engine.(*Handle).Wait 2, 1 engine.(*Locals).pauseBefore 1, 1  0, ran 4"},
		{nil, "1 engine.(*Handle).Wait 2, 3 engine.(*Handle).Wait 2, 1 engine.(*Handle).Wait 2, ran 5"},
		{&history.EventRaised{Name: "go"}, "ran 5"},
	} {
		arrived := []history.Event{begin}
		if step.arrives != nil {
			arrived = append(arrived, history.Event{ID: history.NoID, Body: step.arrives})
		}
		if _, err := x.Run(arrived); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			var stack history.Stack
			answer, _, err := x.Query(history.StackQuery, nil)
			if err != nil || json.Unmarshal(answer, &stack) != nil {
				t.Fatalf("%s, %v", answer, err)
			}
			got := ""
			for _, c := range stack.Coroutines {
				got += fmt.Sprintf("%d %s %d, ", c.Count, c.WaitsIn, len(c.Frames))
			}
			if got += fmt.Sprint("ran ", ran); got != step.want {
				t.Errorf("got %s, want %s: %s", got, step.want, answer)
			}
		}
	}
}
