package engine

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// fanOut returns a program that hands over an input n times, and ends.
func fanOut(n, size int, hand func(*Handle, history.Payload)) Program {
	input := make(history.Payload, size)
	return func(h *Handle) (history.Payload, *history.Failure) {
		for range n {
			hand(h, input)
		}
		return nil, nil
	}
}

func scheduleWith(h *Handle, p history.Payload) {
	h.Schedule(&history.TaskScheduled{Name: "a", Input: p}, nil)
}

// turnsOf runs a program to its end, each turn after a replay, and returns its history and its episodes.
func turnsOf(t *testing.T, program Program, kept ...history.KeptDecision) (past []history.Event, all []history.Episode) {
	t.Helper()
	arrived := []history.Event{{ID: history.NoID, Body: history.OrchestratorStarted{}}, {ID: history.NoID, Body: &history.ExecutionStarted{ExecutionID: "x"}}}
	for ; ; arrived = arrived[:1] {
		x := afterReplay(t, program, past)
		x.SetKept(kept)
		episode, err := x.Run(arrived)
		if err != nil {
			t.Fatal(err)
		}
		if past, all = slices.Concat(past, arrived, episode.Decided), append(all, episode); !episode.Paused() {
			return past, all
		}
	}
}

func afterReplay(t *testing.T, program Program, past []history.Event) *Execution {
	t.Helper()
	x := New(program, Identity{})
	t.Cleanup(func() {
		closed := make(chan struct{})
		go func() { defer close(closed); x.Close() }()
		<-closed
	})
	if err := x.Replay(past); err != nil {
		t.Fatal(err)
	}
	return x
}

func TestFullTurnsPause(t *testing.T) {
	type child = history.SubOrchestrationInstanceCreated
	for name, hand := range map[string]func(*Handle, history.Payload){
		"activity": scheduleWith,
		"child":    func(h *Handle, p history.Payload) { h.StartChild(&child{Name: "c", Input: p}, nil) },
		"detached": func(h *Handle, p history.Payload) { h.StartDetached(&child{Name: "c", Input: p}) },
		"call":     func(h *Handle, p history.Payload) { h.CallEntity(&history.EntityOperationCalled{Input: p}, nil) },
		"signal":   func(h *Handle, p history.Payload) { h.SignalEntity(&history.EntityOperationSignaled{Input: p}) },
		"event":    func(h *Handle, p history.Payload) { h.SendEvent(&history.EventSent{Input: p}) },
		"start":    func(h *Handle, p history.Payload) { h.StartAndSend(&child{Name: "c"}, &history.EventSent{Input: p}) },
	} {
		t.Run(name, func(t *testing.T) {
			past, episodes := turnsOf(t, fanOut(45, 1e6, hand))
			var got []int
			for _, e := range episodes {
				got = append(got, history.PayloadBytes(e.Decided)/1e6)
			}
			if want := []int{33, 8, 4}; !slices.Equal(got, want) {
				t.Errorf("turns of %v MB, want %v", got, want)
			}
			for _, size := range []int{1, 2e6} { // another release of the code
				if !afterReplay(t, fanOut(45, size, hand), past).Ended() {
					t.Errorf("the replay with inputs of %d bytes has not ended", size)
				}
			}
		})
	}
}

// A turn that the leader takes stays one turn, and one that it would refuse does not.
func TestOnlyFullTurnsPause(t *testing.T) {
	send := func(h *Handle, p history.Payload) { h.SendEvent(&history.EventSent{Name: "e", Input: p}) }
	tags := map[string]string{"text": strings.Repeat("x", 7000)}
	for name, c := range map[string]struct {
		program Program
		turns   int
	}{
		"nearly 32 MiB":      {fanOut(32, 1<<20-8<<10, scheduleWith), 1},
		"small messages":     {fanOut(125, 2e5, send), 1},
		"one more":           {fanOut(126, 2e5, send), 2},
		"messages and calls": {fanOut(83, 2e5, func(h *Handle, p history.Payload) { send(h, p); scheduleWith(h, p) }), 1},
		"children with tags": {fanOut(2000, 7000, func(h *Handle, p history.Payload) {
			h.StartDetached(&history.SubOrchestrationInstanceCreated{Name: "c", Input: p, Tags: tags})
		}), 2},
	} {
		if _, episodes := turnsOf(t, c.program); len(episodes) != c.turns {
			t.Errorf("%s: %d turns, want %d", name, len(episodes), c.turns)
		}
	}
}

// The leader divides such a turn between its updates. A pause would commit half of a handler, and a refusal would run
// the deferred functions of code that has done nothing wrong.
func TestUpdatesThatFitAloneDoNotPause(t *testing.T) {
	input := make(history.Payload, 6<<20)
	arrived := []history.Event{{ID: history.NoID, Body: history.OrchestratorStarted{}}, {ID: history.NoID, Body: &history.ExecutionStarted{}}}
	for range 30 {
		arrived = append(arrived, history.Event{ID: history.NoID, Body: &history.UpdateRequested{Name: "u"}})
	}
	x := afterReplay(t, func(h *Handle) (history.Payload, *history.Failure) {
		h.Updates().HandleUpdates("u", func(*Update) { scheduleWith(h, input); scheduleWith(h, input) })
		h.Wait(func() bool { return false })
		return nil, nil
	}, nil)
	if e, err := x.Run(arrived); err != nil || e.Paused() || e.Refused || len(e.Decided) != 60 {
		t.Errorf("%d decisions, paused: %v, refused: %v, %v", len(e.Decided), e.Paused(), e.Refused, err)
	}
}

func TestFullTurnsHaveABound(t *testing.T) {
	program := fanOut(1000, 4<<20, scheduleWith)
	past, episodes := turnsOf(t, program)
	if f := episodes[len(episodes)-1].Completion().Failure; f == nil || f.Type != history.FailureTooLarge || history.PayloadBytes(past) != maxHandedBytes {
		t.Errorf("%v after %d bytes", f, history.PayloadBytes(past))
	}
	afterReplay(t, program, past)
}

// Release 0.4 has refused the first start of such a turn.
func TestTurnThatFailedForItsSizeReplays(t *testing.T) {
	x := afterReplay(t, fanOut(40, 1e6, scheduleWith), nil)
	err := x.Replay([]history.Event{
		{ID: history.NoID, Body: history.OrchestratorStarted{}}, {ID: history.NoID, Body: &history.ExecutionStarted{}},
		{ID: 0, Body: &history.PatchApplied{Patch: "reprise.refused-start: too much"}},
		{ID: 1, Body: &history.ExecutionCompleted{Status: history.Failed, Failure: &history.Failure{Type: history.FailureTooLarge}}},
	})
	if err != nil || !x.Ended() {
		t.Errorf("ended: %v, %v", x.Ended(), err)
	}
}

// sameStart takes inputs with the same first byte for equal.
type sameStart struct{}

func (sameStart) Type() any                                  { return sameStart{} }
func (sameStart) Hash(history.Payload) (uint64, bool, error) { return 0, true, nil }
func (sameStart) Equal(a, b history.Payload) (bool, error)   { return bytes.Equal(a[:1], b[:1]), nil }

// The code prepares a step in one episode, and decides it in the next.
func TestStepBehindAFullTurn(t *testing.T) {
	intent, _ := history.IntentOf(&history.TaskScheduled{Name: "a"})
	past, episodes := turnsOf(t, fanOut(3, 12<<20, func(h *Handle, p history.Payload) {
		task := &history.TaskScheduled{Name: "a", Input: p}
		if h.KeptSteps().MayRepeat() {
			h.KeptSteps().CompareInput(task, sameStart{})
		}
		h.Schedule(task, nil)
	}), history.KeptDecision{Intent: intent, Input: []byte{0}})
	if len(episodes[1].Repeats) != 1 {
		t.Error("the step from before a rewind is not recognized by its value")
	}
	afterReplay(t, fanOut(3, 1, func(h *Handle, p history.Payload) {
		if h.x.nextID == 2 && h.CheckRates("a", &history.LimiterUse{}, ErrEnded) != nil {
			t.Error("new rates refuse the recorded step")
		}
		if h.Recorded(Step{Name: "a"}) && !h.Recorded(Step{Name: "a", Child: true}) {
			scheduleWith(h, p)
		}
	}), past)
}
