package leader

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/reason"
)

// fakeWorkers are workers of an SDK that always answer, and always have room. The types that embed it say what they want.
type fakeWorkers struct{}

func (fakeWorkers) Any() bool                               { return true }
func (fakeWorkers) WantsInGo(history.Work) bool             { return false }
func (fakeWorkers) HasRoom(history.Work, int, int) bool     { return true }
func (fakeWorkers) OfSDKs() map[history.TaskHub][]string    { return nil }
func (fakeWorkers) AnySilent(history.TaskHub) bool          { return false }
func (fakeWorkers) HeldUpBySilence(history.Work, bool) bool { return false }

type prefixWorkers struct {
	fakeWorkers
	prefix string
}

// workersOf returns workers that run the orchestrators and entities whose names begin with a text.
func workersOf(prefix string) Workers { return prefixWorkers{prefix: prefix} }

func (w prefixWorkers) Wants(work history.Work) bool { return strings.HasPrefix(work.Name, w.prefix) }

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
				} else if err := s.leader.Signal(t.Context(), api.SignalRequest{Entity: ref(fmt.Sprint("@counter@", i)), Operation: "add:1"}); err != nil {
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
					if in, err := s.leader.Status(t.Context(), api.StatusRequest{Instance: ref(fmt.Sprint(i, "-0"))}); err != nil || !in.Status.Ended() {
						t.Fatalf("run %d is %v, %v", i, in.Status, err)
					}
				} else if e, err := s.leader.Entity(t.Context(), api.EntityStatusRequest{Entity: ref(fmt.Sprint("@counter@", i))}); err != nil || e.Backlog > 0 {
					t.Fatalf("entity %d has a backlog of %d, %v", i, e.Backlog, err)
				}
			}
			s.entities.mu.Lock()
			defer s.entities.mu.Unlock()
			clear(s.entities.slow)
		})
	}
}

// lateWorkers run everything once they have come. While they are full, they have room only for "echo".
type lateWorkers struct {
	fakeWorkers
	came, full atomic.Bool
}

func (w *lateWorkers) Any() bool               { return w.came.Load() }
func (w *lateWorkers) Wants(history.Work) bool { return w.came.Load() }
func (w *lateWorkers) HasRoom(work history.Work, running, _ int) bool {
	return running == 0 && (work.Name == "echo" || !w.full.Load())
}

func TestBacklogOfWorkersKeepsNoParkedRunOut(t *testing.T) {
	for name, c := range map[string]struct{ parked, fresh int }{"new runs": {0, 40}, "parked runs": {80, 0}, "both": {80, 40}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, workers := newStory(t), new(lateWorkers)
				defer s.close()
				s.limits, s.workers = Limits{Episodes: 2, Runnable: 32}, workers
				var ended atomic.Int64
				s.executor.instead = func(contract.EpisodeRequest) (history.Episode, error) {
					if !workers.came.Load() {
						return history.Episode{}, contract.ErrUnbound
					}
					ended.Add(1)
					return history.Episode{Decided: []history.Event{{Body: &history.ExecutionCompleted{Status: history.Completed}}}}, nil
				}
				expect := func(wantEnded, wantParked int) {
					t.Helper()
					time.Sleep(2 * time.Second) // of simulated time, until all has run that can
					if e, p := ended.Load(), s.parkedNow(); e != int64(wantEnded) || p != int64(wantParked) {
						t.Fatalf("%d runs have ended and %d are parked, want %d and %d", e, p, wantEnded, wantParked)
					}
				}
				s.lead()
				s.startMany("old", "a", c.parked)
				s.startMany("echo", "echo", 30)
				expect(0, c.parked+30)

				workers.full.Store(true)
				workers.came.Store(true)
				s.startMany("new", "a", c.fresh)
				s.startMany("other", "b", c.fresh)
				expect(0, c.parked+30)
				s.leader.RetryOnWorkers()
				expect(30, c.parked)
				s.startMany("later", "echo", 5)
				expect(35, c.parked)
				workers.full.Store(false)
				expect(35+c.parked+2*c.fresh, 0)
			})
		})
	}
}

// With little room, most of the backlog goes through the ready list, which has no order.
func TestFirstAnswerOfAWorkerUnparksItsBacklog(t *testing.T) {
	const backlog = 40
	for _, room := range []int{8, 4 * backlog} {
		synctest.Test(t, func(t *testing.T) {
			s, workers := newStory(t), new(lateWorkers)
			defer s.close()
			s.limits, s.workers = Limits{Episodes: 2, Runnable: room, Instances: room}, workers
			ran := make(chan history.InstanceID, 2*backlog)
			s.executor.instead = func(req contract.EpisodeRequest) (history.Episode, error) {
				if !workers.came.Load() {
					return history.Episode{}, reason.UnknownName.With().Mark(contract.ErrUnbound)
				}
				ran <- req.Key.Instance
				workers.full.Store(len(ran) == 2)
				return history.Episode{Decided: []history.Event{{Body: &history.ExecutionCompleted{Status: history.Completed}}}}, nil
			}
			expect := func(wantRan int, wantParked int64) {
				t.Helper()
				time.Sleep(5 * time.Second) // of simulated time, until all has run that can
				if p := s.parkedNow(); len(ran) != wantRan || p != wantParked {
					t.Fatalf("room %d: %d have run and %d are parked, want %d and %d", room, len(ran), p, wantRan, wantParked)
				}
			}
			s.lead()
			for i := range backlog {
				s.startMany(fmt.Sprint(99-i), "a", 1)
				time.Sleep(time.Millisecond) // of simulated time, so that their ages differ
			}
			workers.full.Store(true)
			workers.came.Store(true)
			s.leader.RetryOnWorkers()
			expect(0, backlog)
			workers.full.Store(false)
			expect(2, 0)
			workers.full.Store(false)
			expect(backlog, 0)
			order := make([]history.InstanceID, backlog)
			for i := range slices.Backward(order) {
				order[i] = <-ran
			}
			if room > backlog && !slices.IsSorted(order[:backlog-1]) {
				t.Errorf("from the last to the first, they ran as %v", order)
			}
		})
	}
}

func TestUnparkingABacklogWaitsForTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const backlog = 200
		s, workers := newStory(t), new(lateWorkers)
		defer s.close()
		s.limits.EntryBytes, s.maxEntry, s.workers = 1<<10, 8<<10, workers
		var ran atomic.Int64
		s.executor.instead = func(contract.EpisodeRequest) (history.Episode, error) {
			if !workers.came.Load() {
				return history.Episode{}, reason.UnknownName.With().Mark(contract.ErrUnbound)
			}
			workers.full.Store(ran.Add(1) == 2)
			return history.Episode{Decided: []history.Event{{Body: &history.ExecutionCompleted{Status: history.Completed}}}}, nil
		}
		s.lead()
		for i := range backlog {
			s.startMany(fmt.Sprint(i), "a", 1)
			synctest.Wait()
		}
		workers.full.Store(true)
		workers.came.Store(true)
		s.leader.RetryOnWorkers()
		synctest.Wait()
		for _, want := range []int64{2, backlog} {
			workers.full.Store(false)
			time.Sleep(5 * time.Second) // of simulated time, until all has run that can
			if p := s.parkedNow(); ran.Load() != want || p > 0 {
				t.Fatalf("%d have run and %d are parked, want %d and 0", ran.Load(), p, want)
			}
		}
	})
}
