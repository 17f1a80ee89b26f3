package leader

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// Results may come before the survey of the nodes is over. They wait for it, and then go into
// as many entries as they need.
func TestEarlyResultsFitIntoEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const instances = 40
		s := newStory(t)
		defer s.close()
		s.limits.EntryBytes, s.maxEntry = 4<<10, 16<<10
		s.lead()
		for i := range instances {
			if _, err := s.leader.Start(t.Context(), api.StartRequest{Instance: ref(fmt.Sprint("i", i)), Name: "with:attempts-2", Execution: "x"}); err != nil {
				t.Fatal(err)
			}
		}
		s.take()
		s.crash()
		s.nodes.hold = make(chan struct{})
		for _, task := range s.nodes.given {
			s.nodes.survey = append(s.nodes.survey, task.Attempt)
		}
		s.lead()
		recorded := 0
		for _, task := range s.nodes.given {
			s.leader.Complete(contract.ActivityResult{
				Attempt: task.Attempt, Progress: make(history.Payload, 1000), Failure: &history.Failure{Message: "no"},
			}, func(err error) {
				if err != nil {
					t.Errorf("a result: %v", err)
				}
				recorded++
			})
		}
		synctest.Wait()
		close(s.nodes.hold)
		synctest.Wait()
		if told := s.take(); recorded != instances || strings.Contains(told, "ended") {
			t.Errorf("%d of %d results were recorded\n%s", recorded, instances, told)
		}
	})
}

// Messages that wait for a turn are stored before they are too much for one entry. Failures count,
// too.
func TestFailuresThatWaitFitIntoEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const failures = 60
		s := newStory(t)
		defer s.close()
		s.maxEntry = 2 * maxUnstoredBytes
		s.lead()
		if _, err := s.leader.Start(t.Context(), api.StartRequest{Instance: ref("a"), Name: fmt.Sprint("fan:", failures), Execution: "x"}); err != nil {
			t.Fatal(err)
		}
		s.take()
		s.executor.slow["fan"] = make(chan struct{})
		recorded := 0
		for _, task := range s.nodes.given {
			s.leader.Complete(contract.ActivityResult{Attempt: task.Attempt, Failure: &history.Failure{Message: "no", Data: make(history.Payload, 200<<10)}}, func(err error) {
				if err != nil {
					t.Errorf("a result: %v", err)
				}
				recorded++
			})
		}
		time.Sleep(time.Second) // until what waits is stored
		if told := s.take(); recorded != failures || strings.Contains(told, "ended") {
			t.Errorf("%d of %d failures were recorded\n%s", recorded, failures, told)
		}
	})
}

// After a time without a leader, many time limits may have passed. They go into as many entries as
// they need.
func TestLimitsThatPassTogetherFitIntoEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const instances = 100
		s := newStory(t)
		defer s.close()
		s.limits.EntryBytes, s.maxEntry = 4<<10, 16<<10
		s.lead()
		for i := range instances {
			if _, err := s.leader.Start(t.Context(), api.StartRequest{Instance: ref(fmt.Sprint("i", i)), Name: "with:heartbeat-1h+attempts-2", Execution: "x"}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		for _, task := range s.nodes.given {
			s.leader.Complete(contract.ActivityResult{Attempt: task.Attempt, Pending: true}, func(error) {})
		}
		s.take()
		s.crash()
		s.skew.Add(int64(2 * time.Hour))
		s.nodes.hold = make(chan struct{})
		close(s.nodes.hold)
		s.lead()
		time.Sleep(time.Minute) // until the second attempts begin
		if told := s.take(); strings.Count(told, "number=2") != instances || strings.Contains(told, "ended") {
			t.Errorf("%d of %d activities are attempted again\n%s", strings.Count(told, "number=2"), instances, told)
		}
	})
}

// Many instances may have messages that wait too long. These are stored in as many entries as they
// need.
func TestMessagesOfManyFitIntoEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const instances = 40
		s := newStory(t)
		defer s.close()
		s.limits.EntryBytes, s.maxEntry = 4<<10, 16<<10
		s.lead()
		for i := range instances {
			if _, err := s.leader.Start(t.Context(), api.StartRequest{Instance: ref(fmt.Sprint("i", i)), Name: "seq:1", Execution: "x"}); err != nil {
				t.Fatal(err)
			}
		}
		s.take()
		s.executor.slow["seq"] = make(chan struct{})
		recorded := 0
		for _, task := range s.nodes.given {
			result := make(history.Payload, 1000)
			_, _ = rand.Read(result) // so that it cannot be packed; never fails
			s.leader.Complete(contract.ActivityResult{Attempt: task.Attempt, Result: result}, func(err error) {
				if err != nil {
					t.Errorf("a result: %v", err)
				}
				recorded++
			})
		}
		time.Sleep(time.Second) // until what waits is stored
		if told := s.take(); recorded != instances || strings.Contains(told, "ended") {
			t.Errorf("%d of %d results were recorded\n%s", recorded, instances, told)
		}
	})
}

// An instance has started children in several turns, each within the limits. A rewind would start all of them
// again in one entry. That entry would end the leadership, so they are held, and start turn by turn.
func TestRewindFitsIntoEntry(t *testing.T) {
	dose.FullOnly(t, "fills a whole entry")
	synctest.Test(t, func(t *testing.T) {
		s := newStory(t)
		defer s.close()
		s.maxEntry = 17 << 20
		s.lead()
		if _, err := s.leader.Start(t.Context(), api.StartRequest{Instance: ref("a"), Name: "herd:600", Execution: "x"}); err != nil {
			t.Fatal(err)
		}
		for _, failure := range []*history.Failure{nil, {Message: "broken"}} {
			synctest.Wait()
			task := s.nodes.given[len(s.nodes.given)-1]
			s.leader.Complete(contract.ActivityResult{Attempt: task.Attempt, Failure: failure}, func(err error) {
				if err != nil {
					t.Errorf("a result: %v", err)
				}
			})
		}
		synctest.Wait()
		again := &history.Guard{Decisions: []history.Decision{{Choice: history.RunAgain, Step: "sleep:100h"}}}
		if err := s.leader.Rewind(t.Context(), api.RewindRequest{Instance: ref("a"), Guard: again}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if r, err := partition.ReadRecord(state.Applied{Reader: s.db}, partition.NewAddress(7, ref("a").Hub, "a")); err != nil || r.Children != 1200 || r.IsClaiming() {
			t.Errorf("after the rewind: %v, %v", r, err)
		}
	})
}

// herd starts so many children with large tags, then runs an activity, and does both once more.
func herd(s *seen, arg string) []history.Body {
	var want []history.Body
	for range 2 {
		for range number(arg) {
			child := child(fmt.Sprint("c", len(want), "/sleep:100h"))
			child.Tags = map[string]string{"note": strings.Repeat("x", 15_000)}
			want = append(want, child)
		}
		step := int32(len(want))
		want = append(want, &history.TaskScheduled{Name: "step"})
		if s.ended[step] == nil {
			return want
		}
		if _, failed := outcomeOf(s.ended[step]); failed != nil {
			return append(want, failed)
		}
	}
	return append(want, done("all"))
}
