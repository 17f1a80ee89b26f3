package leader

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// An activity that waits for its next attempt needs a timer, and no memory.
func TestActivitiesInBackOffNeedNoMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const idle, waiting = 10, 300
		s := newStory(t)
		defer s.close()
		s.limits = Limits{Instances: idle}
		s.lead()
		s.startMany("r", "retry:4", waiting)
		synctest.Wait()
		for i := range waiting {
			s.leader.Complete(contract.ActivityResult{
				Attempt: s.newestAttempt(fmt.Sprintf("r-%d#0", i), ""), Failure: &history.Failure{Message: "no"},
			}, func(error) {})
		}
		synctest.Wait()
		if n := s.leader.Stats().Instances; n > idle {
			t.Errorf("%d instances are in memory, want at most %d", n, idle)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if n := len(s.nodes.given); n != 2*waiting {
			t.Errorf("%d attempts were dispatched, want %d", n, 2*waiting)
		}
	})
}

// If the code cannot be reached for a while, few instances wait for it in memory.
func TestInstancesThatRestNeedLittleMemory(t *testing.T) {
	dose.FullOnly(t, "makes many instances")
	synctest.Test(t, func(t *testing.T) {
		const limit, waiting = 10, 100
		s := newStory(t)
		defer s.close()
		s.limits = Limits{Instances: limit, Runnable: limit}
		s.executor.failing["echo"] = true
		s.entities.failing["counter"] = true
		s.lead()
		s.startMany("e", "echo", waiting)
		for i := range waiting {
			if err := s.leader.Signal(t.Context(), api.SignalRequest{Entity: ref(fmt.Sprint("@counter@", i)), Operation: "add:1"}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if n := s.leader.Stats().Instances; n > 4*limit {
			t.Errorf("%d instances are in memory, want at most %d", n, 4*limit)
		}
		s.executor.mu.Lock()
		delete(s.executor.failing, "echo")
		s.executor.mu.Unlock()
		s.entities.mend()
		time.Sleep(time.Minute)
		synctest.Wait()
		if n := s.leader.Stats().Turns; n != 2*waiting {
			t.Errorf("%d turns, want %d", n, 2*waiting)
		}
	})
}

// readingState counts the bytes that are read from the state by key.
type readingState struct {
	pebble.Reader
	bytes *atomic.Int64
}

func (s readingState) Get(key []byte) ([]byte, io.Closer, error) {
	value, closer, err := s.Reader.Get(key)
	s.bytes.Add(int64(len(value)))
	return value, closer, err
}

type readingLog struct {
	*fakeLog
	bytes atomic.Int64
}

func (l *readingLog) State() pebble.Reader { return readingState{l.fakeLog.State(), &l.bytes} }

// The activities of two large fan-outs are tried again by turns. Each attempt reads its own input,
// and not those of the whole fan-out.
func TestRetriesOfFanOutsReadTheirOwnInputs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const activities, input, rounds = 100, 10 << 10, 3
		programs["fanretry"] = func(*seen, string) (all []history.Body) {
			for i := range activities {
				all = append(all, &history.TaskScheduled{
					Name: "step", Input: append(make(history.Payload, input), byte(i)),
					Retry: &history.RetryPolicy{MaxAttempts: rounds + 1, First: time.Second, Backoff: 1},
				})
			}
			return all
		}
		log, nodes := &readingLog{fakeLog: newFakeLog(openState(t), 1)}, newFakeDispatcher()
		l := New(Config{Partition: 7, Log: log, Executor: newFakeExecutor(), Dispatcher: nodes})
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan error, 1)
		go func() { ended <- l.Run(ctx) }()
		defer func() {
			cancel()
			<-ended
			if err := log.db.Close(); err != nil {
				t.Error(err)
			}
		}()
		for i := range 2 {
			if _, err := l.Start(ctx, api.StartRequest{Instance: ref(fmt.Sprint("r", i)), Name: "fanretry", Execution: "x"}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		for round := range rounds {
			given := nodes.given
			nodes.given = nil
			if len(given) != 2*activities {
				t.Fatalf("round %d: %d attempts, want %d", round, len(given), 2*activities)
			}
			log.bytes.Store(0)
			for i := range activities { // the next attempts begin in this order, too
				for _, task := range []contract.ActivityTask{given[i], given[activities+i]} {
					if got := int32(task.Input[input]); got != task.Attempt.TaskID {
						t.Fatalf("round %d: activity %d got the input of %d", round, task.Attempt.TaskID, got)
					}
					l.Complete(contract.ActivityResult{Attempt: task.Attempt, Failure: &history.Failure{Message: "the service is down"}}, func(error) {})
					time.Sleep(time.Millisecond)
				}
			}
			time.Sleep(time.Second)
			synctest.Wait()
			// An input is in one or two pieces of 128 KiB.
			if read, most := log.bytes.Load(), int64(2*activities*2*(128<<10)+8<<20); read > most {
				t.Errorf("round %d: read %d bytes, want at most %d", round, read, most)
			}
		}
	})
}
