package leader

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/contract"
)

// A node keeps a result until it hears what became of it. So the leader must answer every result
// when it ends, wherever the result is. Otherwise the node never sends it again, and its activity
// stays pending for ever.
func TestResultsAreAnsweredAtTheEnd(t *testing.T) {
	for _, c := range []struct {
		name string
		// prepare runs before the results come. end runs afterwards and ends the leadership.
		prepare, end func(*story)
	}{
		{
			name:    "the entry is refused",
			prepare: func(s *story) { s.refuse() },
			end:     func(*story) {},
		},
		{
			name:    "the entry is in flight",
			prepare: func(s *story) { s.log.hold(true) },
			end:     func(s *story) { s.stop() },
		},
		{
			name: "they wait for room in the log",
			prepare: func(s *story) {
				s.log.hold(true)
				for range maxInFlight + 1 {
					go func() {
						_, _ = s.leader.Start(context.Background(), api.StartRequest{Instance: ref("b"), Name: "echo", Execution: "x-b"})
					}()
					synctest.Wait()
				}
			},
			end: func(s *story) { s.stop() },
		},
		{
			name:    "the leader has ended",
			prepare: func(s *story) { s.stop() },
			end:     func(*story) {},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const tasks = 8
				s := newStory(t)
				s.limits.EntryBytes = 1
				defer s.close()
				s.lead()
				if _, err := s.leader.Start(context.Background(), api.StartRequest{Instance: ref("a"), Name: "fan:8", Execution: "x-a"}); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				c.prepare(s)
				answers := make(chan error, 4*tasks) // room for wrong ones
				complete := func(id contract.AttemptID) {
					s.leader.Complete(contract.ActivityResult{Attempt: id, Result: []byte("1")}, func(err error) { answers <- err })
				}
				for _, task := range s.nodes.given {
					stale := task.Attempt
					stale.Fence.N += tasks
					complete(stale)
					complete(task.Attempt)
				}
				synctest.Wait()
				c.end(s)
				synctest.Wait()
				if len(s.nodes.given) != tasks || len(answers) != 2*tasks {
					t.Fatalf("%d of %d results were answered, want all", len(answers), 2*len(s.nodes.given))
				}
				for range 2 * tasks {
					if err := <-answers; !errors.Is(err, api.ErrNotLeading) {
						t.Errorf("a result was answered with %v, want ErrNotLeading", err)
					}
				}
			})
		})
	}
}

// refuse makes the log refuse whatever is proposed from now on.
func (s *story) refuse() {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	s.log.over = true
}

// TestEndedOrchestrationsLeaveMemory: nobody asks for them again, and thousands of them made garbage
// collections long.
func TestEndedOrchestrationsLeaveMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(t)
		defer s.close()
		s.lead()
		for id, name := range map[string]string{"done": "echo", "waiting": "listen:1"} {
			if _, err := s.leader.Start(t.Context(), api.StartRequest{Instance: ref(id), Name: name, Execution: "x"}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		loaded := s.leader.loop.instances.loaded
		if loaded[ref("done")] != nil || loaded[ref("waiting")] == nil {
			t.Errorf("%d instances are in memory, want the one that waits", len(loaded))
		}
	})
}
