package leader

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
)

// The process gets no processor for two minutes, while all places have episodes of one orchestrator.
func TestBusyProcessorParksNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const episodes = 4
		s := newStory(t)
		defer s.close()
		s.limits = Limits{Episodes: episodes}
		s.executor.slow["seq"] = make(chan struct{})
		s.lead()
		s.startMany("seq", "seq:0", 5*episodes)
		if err := s.leader.loop.inputs.push(pause(2*time.Minute), internalInputs); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2*time.Minute + 100*time.Millisecond)
		s.executor.release("seq")
		for i := range 5 * episodes {
			if _, err := s.leader.Wait(context.Background(), api.WaitRequest{Instance: ref(fmt.Sprint("seq-", i)), Ended: true}); err != nil {
				t.Fatal(err)
			}
		}
		if n := s.leader.Stats().Parked; n > 0 {
			t.Errorf("%d instances were parked", n)
		}
	})
}

// pause is an input that stops the loop, and with it the clock of its jobs.
type pause time.Duration

func (p pause) handle(*loop) error {
	time.Sleep(time.Duration(p)) // in the time of the bubble
	return nil
}

func (pause) fail() {}
