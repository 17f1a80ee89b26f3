package leader

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// storedRow is a row of the state.
type storedRow struct{ key, value []byte }

// TestMissingRows takes each row of a busy partition away, one at a time, and lets a new leader work with the
// rest. The leader may go on or give up, but it must know what is wrong: it must not panic.
func TestMissingRows(t *testing.T) {
	for _, rounds := range dose.Of([]int{1}, []int{0, 1, 2, 4}) {
		var rows []storedRow
		synctest.Test(t, func(t *testing.T) { rows = busyRows(t, rounds) })
		if len(rows) < 50 {
			t.Fatalf("the partition has only %d rows", len(rows))
		}
		for i, gone := range rows {
			synctest.Test(t, func(t *testing.T) {
				if ended := leadWith(t, slices.Delete(slices.Clone(rows), i, i+1)); strings.Contains(ended, "panic") {
					t.Errorf("after %d rounds, without %s:\n%s", rounds, partition.Describe(gone.key, nil), ended)
				}
			})
		}
	}
}

// TestActivityWithoutInstance: the error names the row that does not fit.
func TestActivityWithoutInstance(t *testing.T) {
	var rows []storedRow
	synctest.Test(t, func(t *testing.T) { rows = busyRows(t, 0) })
	rows = slices.DeleteFunc(rows, func(r storedRow) bool {
		a, _, err := partition.ParseAddress(r.key)
		return partition.TableOf(r.key) == partition.TableInstances && err == nil && a.ID == "a"
	})
	synctest.Test(t, func(t *testing.T) {
		const want = `the leader ended: stored rows do not fit: activity 0 of instance "a" in task hub "default" is pending, but the instance has no record`
		if got := leadWith(t, rows); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	})
}

// TestPanicEndsOnlyTheLeadership: a leader that trips over what nobody has foreseen gives up, too.
func TestPanicEndsOnlyTheLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(t)
		defer s.close()
		s.lead()
		trip := &request{instance: ref("a"), command: tripping{}}
		if _, err := s.leader.call(t.Context(), trip); !errors.Is(err, api.ErrNotLeading) {
			t.Errorf("the request ended with %v, want %v", err, api.ErrNotLeading)
		}
		got := s.take()
		for _, want := range []string{"the leader ended: panic", `instance "a" in task hub "default"`, "nil pointer", "misfit_test.go:"} {
			if !strings.Contains(got, want) {
				t.Errorf("%q is not in:\n%s", want, got)
			}
		}
	})
}

// TestPanicAnswersWhoWaits: nodes and other leaders wait without a time limit. So they must hear that the
// leader has ended, also if the loop had taken their input.
func TestPanicAnswersWhoWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, ask := range map[string]func(l *Leader, heard func(error)){
			"a result": func(l *Leader, heard func(error)) { l.Complete(contract.ActivityResult{}, heard) },
			"a lane": func(l *Leader, heard func(error)) {
				l.Deliver(LaneRun{From: 8}, func(_ LaneAnswer, err error) { heard(err) })
			},
		} {
			s := newStory(t)
			s.lead()
			synctest.Wait()
			s.leader.loop.instances.base, s.leader.loop.lanes.base = nil, nil // the next input trips over that
			var heard []error
			ask(s.leader, func(err error) { heard = append(heard, err) })
			if got := s.take(); !strings.Contains(got, "panic in the leader") || !slices.Equal(heard, []error{api.ErrNotLeading}) {
				t.Errorf("%s: the caller heard %v; %s", name, heard, got)
			}
			s.close()
		}
	})
}

// TestPanicOfOthersIsNotCaught: they may hold locks.
func TestPanicOfOthersIsNotCaught(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("the leader has survived a panic in Pebble")
		}
	}()
	_ = surviving(func() error { return (*pebble.DB)(nil).Flush() }, func() string { return "a test" }) // it does not return
}

// tripping is a command that takes a record for granted.
type tripping struct{}

func (tripping) do(_ *loop, _ *request, in *loadedInstance) error { return errors.New(in.record.Name) }

// busyRows starts the [crashScenario], answers its activities for some rounds, and returns the state.
func busyRows(t *testing.T, rounds int) (rows []storedRow) {
	s := newStory(t)
	defer s.close()
	s.code("unbind", "echo")
	s.lead()
	for _, w := range crashScenario {
		if _, err := s.leader.Start(t.Context(), api.StartRequest{Instance: ref(w.id), Name: w.name, Execution: history.ExecutionID("x-" + w.id)}); err != nil {
			t.Fatal(err)
		}
	}
	s.answerActivities(rounds)
	synctest.Wait()
	s.crash()
	err := partition.Scan(state.Applied{Reader: s.db}, []byte{0, 0, 0, 7}, []byte{0, 0, 0, 8}, func(key, value []byte) (bool, error) {
		rows = append(rows, storedRow{bytes.Clone(key), bytes.Clone(value)})
		return true, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

// answerActivities answers the dispatched activities, and lets time pass. The first attempt of "flaky" fails.
func (s *story) answerActivities(rounds int) {
	for range rounds {
		synctest.Wait()
		s.nodes.mu.Lock()
		given := s.nodes.given
		s.nodes.given = nil
		s.nodes.mu.Unlock()
		for _, task := range given {
			r := contract.ActivityResult{Attempt: task.Attempt, Result: history.Payload("r")}
			if task.Name == "flaky" && task.Number == 1 {
				r.Result, r.Failure = nil, &history.Failure{Message: "once"}
			}
			s.leader.Complete(r, func(error) {})
		}
		time.Sleep(300 * time.Millisecond) // until retries and timers come due
	}
}

// leadWith lets a leader work on a state, with callers who read and change each instance. It returns why the
// leader ended; "" if it did not.
func leadWith(t *testing.T, rows []storedRow) (ended string) {
	s := newStory(t)
	defer s.close()
	for _, r := range rows {
		if err := s.db.Set(r.key, r.value, pebble.NoSync); err != nil {
			t.Fatal(err)
		}
	}
	s.epoch = 1
	s.lead()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	// Any answer will do, except the report of a panic.
	check := func(_ any, err error) {
		if err != nil && strings.Contains(err.Error(), "panic") {
			t.Error(err)
		}
	}
	read := func() {
		for _, w := range crashScenario {
			check(s.leader.Status(ctx, api.StatusRequest{Instance: ref(w.id), Payloads: true}))
			check(s.leader.History(ctx, api.HistoryRequest{Instance: ref(w.id)}))
			check(s.leader.Timeline(ctx, api.TimelineRequest{Instance: ref(w.id)}))
		}
		check(s.leader.Instances(ctx, api.InstancesRequest{Hub: history.DefaultTaskHub, Limit: 100}))
		check(s.leader.Findings(ctx, api.SampleRequest{Hub: history.DefaultTaskHub}))
	}
	read()
	s.answerActivities(10)
	read()
	for _, w := range crashScenario {
		check(s.leader.Terminate(ctx, api.TerminateRequest{Instance: ref(w.id), Recurse: true}))
		check(s.leader.Purge(ctx, api.PurgeRequest{Instance: ref(w.id)}))
	}
	if _, rest, found := strings.Cut(s.take(), "the leader ended: "); found {
		return "the leader ended: " + strings.TrimSpace(rest)
	}
	return ""
}
