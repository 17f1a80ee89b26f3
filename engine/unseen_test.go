package engine

import (
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// awaitingEvents returns an execution of code that can wait for events by name.
func awaitingEvents(t *testing.T, code func(h *Handle, await func(string))) *Execution {
	x := New(func(h *Handle) (history.Payload, *history.Failure) {
		h.Rules().BeginEdition(2)
		code(h, func(name string) {
			got := false
			h.Inbox().Receive(name, func(p *Promise) { got = h.Inbox().Read(p) })
			h.Wait(func() bool { return got })
		})
		return nil, nil
	}, Identity{})
	t.Cleanup(func() {
		closed := make(chan struct{})
		go func() {
			defer close(closed)
			x.Close()
		}()
		<-closed
	})
	return x
}

func episodeWith(bodies ...history.Body) []history.Event {
	events := []history.Event{{ID: history.NoID, Body: history.OrchestratorStarted{}}}
	for _, b := range bodies {
		events = append(events, history.Event{ID: history.NoID, Body: b})
	}
	return events
}

func TestStartCountsWhileItsMessageWaits(t *testing.T) {
	code := func(_ *Handle, await func(string)) { await("go"); await("say") }
	arrived := episodeWith(&history.ExecutionStarted{}, &history.EventRaised{Name: "stray"}, &history.EventRaised{Name: "say"})
	start := history.Note{With: &history.ExecutionStarted{Input: make([]byte, 1000)}}.Extra()
	arrived[3].Extra = start
	live, replayed := awaitingEvents(t, code), awaitingEvents(t, code)
	first, err := live.Run(arrived)
	if err != nil || first.Unseen.Len() != 2 {
		t.Fatalf("%d are unseen: %v", first.Unseen.Len(), err)
	}
	if err := replayed.Replay(slices.Concat(arrived, first.Decided)); err != nil {
		t.Fatal(err)
	}
	for _, x := range []*Execution{live, replayed} {
		if x.BufferedBytes() != int64(len(start)) || x.historyBytes != len(start) {
			t.Errorf("%d bytes wait, and the history has %d; want %d", x.BufferedBytes(), x.historyBytes, len(start))
		}
		// Only the stray event is left, so the leader need not search the history.
		last, err := x.Run(episodeWith(&history.EventRaised{Name: "go"}))
		if err != nil || last.Completion() == nil || last.BufferedBytes != 0 || last.Unseen != nil {
			t.Errorf("the last episode is %+v: %v", last, err)
		}
	}
}

func TestWaitingUpdateWithAStartOutlastsItsHandler(t *testing.T) {
	code := func(h *Handle, await func(string)) {
		handle := func(u *Update) { h.Updates().Reply(u, nil, nil) }
		h.Updates().HandleUpdates("ask", handle)
		resume := h.Updates().PauseHandlers()
		await("go")
		h.Updates().RemoveHandler("ask")
		resume()
		h.Updates().HandleUpdates("ask", handle)
		await("never")
	}
	recorded := episodeWith(&history.ExecutionStarted{}, &history.UpdateRequested{Name: "ask", Request: "with"},
		&history.UpdateRequested{Name: "ask", Request: "without"}, &history.EventRaised{Name: "go"})
	arrived := slices.Clone(recorded)
	arrived[2].Extra = history.Note{With: &history.ExecutionStarted{}}.Extra()
	episode, err := awaitingEvents(t, code).Run(arrived)
	if err != nil || len(episode.Decided) != 3 {
		t.Fatalf("it decides %v: %v", episode.Decided, err)
	}
	for _, e := range episode.Decided[1:] {
		if reply := e.Body.(*history.UpdateCompleted); (reply.Failure == nil) != (reply.Request == "with") {
			t.Errorf("the update %s a start gets %v", reply.Request, reply.Failure)
		}
	}
	if err := awaitingEvents(t, code).Replay(slices.Concat(recorded, episode.Decided)); err != nil {
		t.Error(err)
	}
}
