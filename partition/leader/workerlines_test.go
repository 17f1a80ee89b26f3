package leader

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/history"
)

// workersOf are workers that run the orchestrators and entities whose names begin with a text.
type workersOf string

func (workersOf) Any() bool                      { return true }
func (w workersOf) Wants(work history.Work) bool { return strings.HasPrefix(work.Name, string(w)) }

// The backlog is larger than all places and all room for runnable instances together.
func TestBacklogOfWorkersStopsNoOther(t *testing.T) {
	for _, name := range []string{"seq", "counter"} {
		synctest.Test(t, func(t *testing.T) {
			const backlog = 100
			s := newStory(t)
			defer s.close()
			s.limits, s.workers = Limits{Episodes: 2, Runnable: 8}, workersOf(name)
			answer := make(chan struct{})
			s.executor.slow["seq"], s.entities.slow["counter"] = make(chan struct{}), answer
			s.lead()
			for i := range backlog {
				if name == "seq" {
					s.startMany(fmt.Sprint(i), "seq:0", 1)
				} else if err := s.leader.Signal(t.Context(), SignalRequest{Entity: ref(fmt.Sprint("@counter@", i)), Operation: "add:1"}); err != nil {
					t.Fatal(err)
				}
			}
			s.endsSoon("first", "echo")
			time.Sleep(2 * time.Minute) // of simulated time, longer than Go code may hang
			s.endsSoon("second", "echo")
			if s.parkedNow() == 0 {
				t.Error("the whole backlog is in memory")
			}
			s.executor.release("seq")
			close(answer)
			time.Sleep(time.Second) // of simulated time, until the backlog has run
			if n := s.parkedNow(); n != 0 {
				t.Errorf("%d instances are parked after the workers have answered", n)
			}
			s.entities.mu.Lock()
			defer s.entities.mu.Unlock()
			clear(s.entities.slow)
		})
	}
}
