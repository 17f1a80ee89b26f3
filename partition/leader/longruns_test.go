package leader

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/api"
)

// An episode that does not yield must not keep later episodes in memory that have ended.
func TestLongEpisodeHoldsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(t)
		defer s.close()
		s.executor.slow["block"] = make(chan struct{})
		s.lead()
		started := func(id, name string) {
			_, err := s.leader.Start(context.Background(), api.StartRequest{Instance: ref(id), Name: name, Execution: "x"})
			if err != nil {
				t.Fatal(err)
			}
		}
		started("stuck", "block")
		time.Sleep(2 * slowEpisode) // until it counts as slow
		for i := range 100 {
			started(fmt.Sprint("other-", i), "echo")
		}
		time.Sleep(2 * slowEpisode) // until any of the others would count as slow, if it ran
		c := s.leader.loop
		s.crash()
		if len(c.episodes.jobs) > 0 || len(c.episodes.slow) != 1 {
			t.Errorf("%d episodes and %d slow ones are in memory; 1 runs", len(c.episodes.jobs), len(c.episodes.slow))
		}
	})
}

// countingState counts the scans of the state.
type countingState struct {
	pebble.Reader
	scans *int
}

func (s countingState) NewIter(o *pebble.IterOptions) (*pebble.Iterator, error) {
	*s.scans++
	return s.Reader.NewIter(o)
}

type countingLog struct {
	*fakeLog
	scans int
}

func (l *countingLog) State() pebble.Reader { return countingState{l.fakeLog.State(), &l.scans} }

// When a name is bound, all instances that wait for it run. The cost may grow with their
// number, but not faster.
func TestBoundScans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const waiting = 600
		log := &countingLog{fakeLog: newFakeLog(openState(t), 1)}
		executor, nodes := newFakeExecutor(), newFakeDispatcher()
		executor.bound["-echo"] = true
		l := New(Config{Partition: 7, Log: log, Executor: executor, Dispatcher: nodes})
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan error, 1)
		go func() { ended <- l.Run(ctx) }()
		for i := range waiting {
			if _, err := l.Start(ctx, api.StartRequest{Instance: ref(fmt.Sprint(i)), Name: "echo", Execution: "x"}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		before := log.scans
		executor.mu.Lock()
		delete(executor.bound, "-echo")
		executor.mu.Unlock()
		l.BindingsChanged()
		synctest.Wait()
		if turns := l.Stats().Turns; turns != waiting {
			t.Errorf("%d of %d ran", turns, waiting)
		}
		// One scan for the inbox of each instance, one for each cause that other code may end, and a few for the pages.
		if scans := log.scans - before; scans > waiting+len(codeCauses)+14 {
			t.Errorf("%d scans of the state for %d instances", scans, waiting)
		}
		cancel()
		<-ended
		if err := log.db.Close(); err != nil {
			t.Error(err)
		}
	})
}

// An instance may always have a row of its history on the way to the log. The rows before it must
// not stay in memory.
func TestBusyInstanceKeepsNoOldRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(t)
		defer s.close()
		s.lead()
		s.startMany("busy", "tag", 1)
		s.log.hold(true)
		for i := range 50 {
			go func() {
				_ = s.leader.Raise(context.Background(), api.RaiseRequest{Instance: ref("busy-0"), Name: "go", Data: []byte("a=1")}) // the end of the test may refuse the last one
			}()
			synctest.Wait()
			if i > 0 {
				s.log.commit(1)
				synctest.Wait()
			}
		}
		l := s.leader.loop
		s.crash()
		if in := l.instances.loaded[ref("busy-0")]; in.record.Episodes != 51 || len(in.tail) > storyInFlight {
			t.Errorf("%d rows of %d are in memory", len(in.tail), in.record.Episodes)
		}
	})
}
