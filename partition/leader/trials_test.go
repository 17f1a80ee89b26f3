package leader

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// startMany starts instances with names ID-0, ID-1, … and waits until all starts are stored.
func (s *story) startMany(id, name string, n int) {
	s.t.Helper()
	for i := range n {
		if _, err := s.leader.Start(context.Background(), api.StartRequest{Instance: ref(fmt.Sprint(id, "-", i)), Name: name, Execution: "x"}); err != nil {
			s.t.Fatal(err)
		}
	}
}

// endsSoon fails the test unless an instance ends within two seconds of the bubble's time.
func (s *story) endsSoon(id, name string) {
	s.t.Helper()
	s.startMany(id, name, 1)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if _, err := s.leader.Wait(ctx, api.WaitRequest{Instance: ref(id + "-0"), Ended: true}); err != nil {
		s.t.Errorf("%s has not ended: %v", id, err)
	}
}

// parkedNow counts the parked instances.
func (s *story) parkedNow() (n int64) {
	for _, count := range s.leader.Stats().Counts.Parked {
		n += count
	}
	return n
}

// An orchestrator whose instances all block must neither stop the others nor fill the memory. Its
// instances continue when the code yields.
func TestBlockedOrchestratorStopsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const episodes = 4
		const places = 16 * episodes
		s := newStory(t)
		defer s.close()
		s.limits = Limits{Episodes: episodes}
		for _, name := range []string{"seq", "fan", "race"} {
			s.executor.slow[name] = make(chan struct{})
		}
		s.lead()
		s.startMany("seq", "seq:0", 2*places)
		s.endsSoon("first", "echo")
		time.Sleep(2 * time.Minute)
		s.startMany("fan", "fan:0", 2*places)
		s.endsSoon("second", "echo")
		time.Sleep(2 * time.Minute)
		s.entities.slow["counter"] = make(chan struct{})
		for i := range 2 * places {
			if err := s.leader.Signal(context.Background(), api.SignalRequest{Entity: ref(fmt.Sprint("@counter@", i)), Operation: "add:1"}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * time.Minute)
		s.endsSoon("third", "echo")
		if n := s.leader.Stats().Episodes; n > places {
			t.Errorf("%d episodes run, although all of them hang", n)
		}
		if n := s.parkedNow(); n != 6*places {
			t.Errorf("%d instances are parked, want %d", n, 6*places)
		}
		s.executor.release("seq")
		time.Sleep(time.Second)
		if n := s.parkedNow(); n != 4*places {
			t.Errorf("%d instances are parked after one orchestrator yielded, want %d", n, 4*places)
		}
	})
}

// The same for queries that get no answer.
func TestBlockedQueriesStopNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const episodes = 4
		s := newStory(t)
		defer s.close()
		s.limits = Limits{Episodes: episodes}
		s.lead()
		s.startMany("seq", "seq:1", 32*episodes)
		synctest.Wait()
		s.executor.slow["seq"] = make(chan struct{})
		for i := range 32 * episodes {
			go func() {
				_, err := s.leader.Query(context.Background(), api.QueryRequest{Instance: ref(fmt.Sprint("seq-", i)), Name: "events"})
				s.heard("%v", err) // all are refused in the end
			}()
		}
		synctest.Wait()
		s.endsSoon("other", "echo")
		if n := s.leader.Stats().Episodes; n > 2*episodes {
			t.Errorf("%d queries are running", n)
		}
	})
}

// Each program tries a parked instance once. A new leader with the same program tries one of each
// name, because something else than the code may have changed.
func TestParkedInstancesAreTriedOnceByEachProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const each = 300
		s := newStory(t)
		defer s.close()
		s.executor.broken["seq"], s.executor.broken["fan"] = true, true
		tries := func() int {
			synctest.Wait()
			s.executor.mu.Lock()
			defer s.executor.mu.Unlock()
			n := s.executor.episodes
			s.executor.episodes = 0
			return n
		}
		program := func(name string) {
			s.program.Store(&name)
			s.leader.BindingsChanged()
		}
		s.lead()
		s.startMany("seq", "seq:0", each)
		s.startMany("fan", "fan:0", each)
		if n := tries(); n != 2*each {
			t.Fatalf("%d episodes for %d starts", n, 2*each)
		}
		s.crash()
		s.lead()
		if n := tries(); n != 2 {
			t.Errorf("a new leader ran %d episodes, want one for each name", n)
		}
		program("v2")
		if n := tries(); n != 2*each {
			t.Errorf("another program ran %d episodes, want one for each instance", n)
		}
		if n := s.leader.Stats().Parked; n != 0 {
			t.Errorf("%d instances count as parked again", n)
		}
		program("v1")
		if n := tries(); n != 2 {
			t.Errorf("a program that had tried them all ran %d episodes, want one for each name", n)
		}
		s.executor.repair("fan")
		s.leader.BindingsChanged() // the same programs with another setting
		if n := tries(); n != each+1 || s.parkedNow() != each {
			t.Errorf("%d episodes ran, and %d instances are parked; want %d and %d", n, s.parkedNow(), each+1, each)
		}
	})
}

// Code did not yield because something outside did not answer. Then the process was restarted. The
// same program continues all instances as soon as it can, and tries few of them until then.
func TestRestartContinuesInstancesAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const waiting = 30
		s := newStory(t)
		defer s.close()
		s.limits = Limits{Episodes: 2 * waiting}
		s.executor.slow["seq"] = make(chan struct{})
		s.lead()
		s.startMany("seq", "seq:0", waiting)
		time.Sleep(2 * time.Minute)
		if n := s.parkedNow(); n != waiting {
			t.Fatalf("%d instances are parked, want %d", n, waiting)
		}
		s.crash()
		s.lead()
		time.Sleep(time.Hour)
		if n := s.leader.Stats().Episodes; n < 2 || n > 7 {
			t.Errorf("%d episodes do not yield after an hour, want a few", n)
		}
		s.executor.release("seq")
		time.Sleep(time.Second)
		if n := s.parkedNow(); n != 0 {
			t.Errorf("%d instances are still parked", n)
		}
	})
}

// Some instances loop for ever, and others of the same orchestrator are only slow. The slow ones are no
// reason to try the loops again and again, or these would take all places of the orchestrator.
func TestLoopsAreTriedRarely(t *testing.T) {
	dose.FullOnly(t, "simulates a long time")
	synctest.Test(t, func(t *testing.T) {
		const loops, places = 30, 10
		s := newStory(t)
		defer s.close()
		s.limits = Limits{Episodes: 2 * loops}
		for i := range loops {
			s.executor.slow[fmt.Sprint("loop-", i)] = make(chan struct{})
		}
		s.lead()
		s.startMany("loop", "seq:0", loops)
		time.Sleep(2 * time.Minute)
		s.crash()
		s.limits = Limits{Episodes: places}
		s.lead()
		for round := range 300 {
			id, yields := fmt.Sprint("slow", round), make(chan struct{})
			s.executor.mu.Lock()
			for i := range places {
				s.executor.slow[fmt.Sprint(id, "-", i)] = yields
			}
			s.executor.mu.Unlock()
			s.startMany(id, "seq:0", places)
			time.Sleep(2 * time.Second)
			close(yields)
			s.executor.mu.Lock()
			for i := range places {
				delete(s.executor.slow, fmt.Sprint(id, "-", i))
			}
			s.executor.mu.Unlock()
			time.Sleep(10 * time.Second)
		}
		if n := s.leader.Stats().Episodes; n < 2 || n > 7 {
			t.Errorf("%d episodes do not yield after an hour, want a few", n)
		}
		if n := s.parkedNow(); n != loops {
			t.Errorf("%d instances are parked, want the %d loops", n, loops)
		}
	})
}

// A program that arrives while an instance is being parked has not tried it.
func TestProgramThatArrivesDuringParkingGetsATry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(t)
		defer s.close()
		s.executor.broken["seq"] = true
		s.lead()
		s.startMany("a", "seq:0", 1) // the first of a name is tried in any case
		synctest.Wait()
		arrived := false
		s.leader.loop.parking.cfg.Programs = func(string) []string {
			if !arrived {
				arrived = true
				s.leader.BindingsChanged()
			}
			return []string{"v2"}
		}
		s.startMany("b", "seq:0", 1)
		synctest.Wait()
		s.executor.mu.Lock()
		defer s.executor.mu.Unlock()
		if n := s.executor.episodes; n < 4 {
			t.Errorf("%d episodes ran, want one for each of two instances and two programs", n)
		}
	})
}
