package partition

import (
	"bytes"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// A worker's call with too large an input fails by itself. A rewind must see that without reading the input: it goes
// back to before the call, and keeps the results that have arrived since.
func TestRewindOfACallThatWasTooLarge(t *testing.T) {
	huge, result := make(history.Payload, history.OldPayloadBytes+1), bytes.Repeat([]byte("r"), largePayloadBytes)
	for name, refused := range map[string]history.Body{
		"activity": call(huge),
		"child":    &history.SubOrchestrationInstanceCreated{Name: "child", Instance: "c", Input: huge},
	} {
		t.Run(name, func(t *testing.T) {
			g := newAgent(t, new(PayloadCache), nil, call(nil))
			g.r.Worker = &history.WorkerState{}
			g.turn([]history.Body{&history.TaskCompleted{TaskID: 0, Result: result}}, refused)
			g.turn(nil, &history.ExecutionCompleted{Status: history.Failed, Failure: &history.Failure{Message: "too large"}})
			fx, err := Rewind(g.s, anAddress, g.r, RewindOptions{}, at(0))
			must(t, err)
			if g.r.Episodes != 1 || len(fx.Tasks) > 0 {
				t.Fatalf("the history keeps %d episodes, want 1; %d activities run again", g.r.Episodes, len(fx.Tasks))
			}
			inbox, err := ReadInbox(g.s, anAddress)
			must(t, err)
			if got := history.PayloadOf(inbox[len(inbox)-1].Event.Body); !bytes.Equal(got, result) {
				t.Errorf("the code gets a result of %d bytes again, want %d", len(got), len(result))
			}
		})
	}
}

// Go code may pass an input of that size. If its activity fails, the rewind keeps the call and runs it again.
func TestRewindOfAFailedCallWithALargeInput(t *testing.T) {
	for _, size := range []int{1, history.OldPayloadBytes + 1} {
		g, failure := newAgent(t, new(PayloadCache), nil, call(make(history.Payload, size))), &history.Failure{Message: "closed"}
		g.turn([]history.Body{&history.TaskFailed{TaskID: 0, Failure: failure}}, &history.ExecutionCompleted{Status: history.Failed, Failure: failure})
		fx, err := Rewind(g.s, anAddress, g.r, RewindOptions{}, at(0))
		must(t, err)
		if g.r.Episodes != 1 || len(fx.Tasks) != 1 {
			t.Errorf("an input of %d bytes: the history keeps %d episodes, and %d activities run again; want 1 each", size, g.r.Episodes, len(fx.Tasks))
		}
	}
}
