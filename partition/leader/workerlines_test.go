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
			s.limits, s.workers = Limits{Episodes: 2, Runnable: 8, Instances: 8}, workersOf(name)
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
			if stats := s.leader.Stats(); stats.Parked > 0 || stats.Instances >= backlog {
				t.Errorf("%d instances were parked, and %d are in memory", stats.Parked, stats.Instances)
			}
			s.executor.release("seq")
			close(answer)
			time.Sleep(time.Second) // of simulated time, until the backlog has run
			for i := range backlog {
				if name == "seq" {
					if in, err := s.leader.Status(t.Context(), StatusRequest{Instance: ref(fmt.Sprint(i, "-0"))}); err != nil || !in.Status.Ended() {
						t.Fatalf("run %d is %v, %v", i, in.Status, err)
					}
				} else if e, err := s.leader.Entity(t.Context(), EntityStatusRequest{Entity: ref(fmt.Sprint("@counter@", i))}); err != nil || e.Backlog > 0 {
					t.Fatalf("entity %d has a backlog of %d, %v", i, e.Backlog, err)
				}
			}
			s.entities.mu.Lock()
			defer s.entities.mu.Unlock()
			clear(s.entities.slow)
		})
	}
}
