package leader

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// The cost of a turn does not depend on how many messages wait for the entity. While a critical
// section holds an entity with thousands of waiting operations, a call writes as few bytes as
// without them, and the waiting messages are neither read nor moved.
func TestHotEntity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const waiting = 5000
		s := newStory(t)
		s.entities.note = nil
		defer s.close()
		for _, id := range []string{"holder", "other"} {
			s.far[history.SlotOf(history.DefaultTaskHub, history.InstanceID(id))] = true
		}
		s.limits.InFlight = 1
		s.lead()
		lane := uint64(0)
		deliver := func(to string, bodies ...history.Body) {
			run := LaneRun{From: 8, To: 7, First: lane + 1}
			for _, body := range bodies {
				m := partition.OutboxMessage{Hub: history.DefaultTaskHub, From: "holder", FromExecution: "x", To: history.InstanceID(to), Event: history.Event{ID: history.NoID, Body: body}}
				run.Messages = append(run.Messages, m.Encode())
			}
			lane += uint64(len(bodies))
			answered := make(chan LaneAnswer, 1)
			s.leader.Deliver(run, func(a LaneAnswer, err error) {
				if err != nil {
					t.Error(err)
				}
				answered <- a
			})
			if a := <-answered; a.Received != lane {
				t.Fatalf("messages up to %d are recorded, want %d", a.Received, lane)
			}
			synctest.Wait()
		}
		holder := &history.ParentInstance{Instance: "holder", Execution: "x", TaskID: 1}
		call := func() history.Body {
			return &history.EntityOperationCalled{Operation: "add:1", Caller: &history.ParentInstance{Instance: "holder", Execution: "x", TaskID: 2}, Section: 1}
		}
		// cost is what one call in a section writes, in entries and bytes.
		cost := func(entity string) (uint64, uint64) {
			before := s.leader.Stats()
			deliver(entity, call())
			now := s.leader.Stats()
			return now.Entries - before.Entries, now.EntryBytes - before.EntryBytes
		}
		for _, entity := range []string{"@acct@calm", "@acct@hot_"} {
			deliver(entity, &history.EntityLockRequested{Holder: holder})
			deliver(entity, call())
		}
		for i := range waiting / 100 {
			var all []history.Body
			for j := range 50 {
				all = append(all, &history.EntityOperationSignaled{Operation: "add:1"},
					&history.EntityLockRequested{Holder: &history.ParentInstance{Instance: "other", Execution: history.ExecutionID(fmt.Sprint(i, " ", j))}})
			}
			deliver("@acct@hot_", all...)
		}
		hot := s.leader.loop.instances.loaded[ref("@acct@hot_")]
		if hot.entity.waiting != waiting || hot.record.Stored != waiting {
			t.Fatalf("%d wait, %d of them stored; want %d", hot.entity.waiting, hot.record.Stored, waiting)
		}
		first := hot.entity.queue[0]
		for range 3 {
			calmEntries, calmBytes := cost("@acct@calm")
			hotEntries, hotBytes := cost("@acct@hot_")
			if hotEntries != calmEntries || hotBytes > calmBytes+32 { // longer numbers
				t.Errorf("a call of the hot entity writes %d entries of %d bytes, of the calm one %d of %d", hotEntries, hotBytes, calmEntries, calmBytes)
			}
		}
		// The waiting messages are the same ones in the same place.
		if s.leader.loop.instances.loaded[ref("@acct@hot_")] != hot || hot.entity.waiting != waiting || hot.entity.queue[0] != first {
			t.Error("the waiting messages were read or moved")
		}
		allocs := testing.AllocsPerRun(10, func() {
			if hot.entity.ready(hot.record) || hot.entity.busy(hot.record) || len(hot.entity.takeOperations(hot.record, maxRunOperations)) > 0 {
				t.Error("something is ready")
			}
		})
		if allocs > 0 {
			t.Errorf("looking for work costs %v allocations", allocs)
		}
		// In the end all operations run. Lock requests can be withdrawn one by one, in any order.
		deliver("@acct@hot_", &history.EntityUnlockSent{TaskID: 1, Holder: holder})
		for i := range waiting / 100 {
			var all []history.Body
			for j := range 50 {
				all = append(all, &history.EntityUnlockSent{Holder: &history.ParentInstance{Instance: "other", Execution: history.ExecutionID(fmt.Sprint(waiting/100-1-i, " ", j))}})
			}
			deliver("@acct@hot_", all...)
		}
		e, err := s.leader.Entity(t.Context(), api.EntityStatusRequest{Entity: ref("@acct@hot_"), State: true})
		if want := fmt.Sprint(waiting/2 + 4); err != nil || string(e.State) != want || e.Backlog != 0 || e.LockedBy != "" {
			t.Errorf("in the end: %+v %v, want state %s", e, err, want)
		}
		if got := s.check(t); got != "" {
			t.Error(got)
		}
	})
}

// An entity that sends two operations for each that it gets cannot fill the partition: when the
// inbox is full, operations that would send more fail. Other entities are not affected.
func TestDoublingEntities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const flood = 50
		s := newStory(t)
		s.entities.note = nil
		defer s.close()
		s.limits.FullEvents, s.limits.LaneMessages, s.limits.InFlight, s.limits.EntryBytes = flood, flood, 1, 4000
		s.lead()
		s.log.hold(true)
		signal := func(id, operation string) {
			if err := s.leader.Signal(t.Context(), api.SignalRequest{Entity: ref(id), Operation: operation}); err != nil {
				t.Error(err)
			}
		}
		doubling := []string{"@alone@a", "@pair@a", "@pair@b"}
		go signal("@alone@a", "double:@alone@a/@alone@a")
		go signal("@pair@a", "double:@pair@a/@pair@b")
		const healthy = 20
		most := map[string]int64{}
		flooded := func() bool {
			s.entities.mu.Lock()
			defer s.entities.mu.Unlock()
			return !slices.ContainsFunc(doubling, func(id string) bool { return s.entities.refused[history.InstanceID(id)] == 0 })
		}
		for i := 0; i < 400 || !flooded() && i < 10_000; i++ {
			synctest.Wait()
			if i%20 == 0 && i/20 < healthy {
				go signal("@counter@c", "add:1")
				synctest.Wait()
			}
			for _, id := range doubling {
				if in := s.leader.loop.instances.loaded[ref(id)]; in != nil {
					most[id] = max(most[id], backlogOf(in).operations)
				}
			}
			s.log.commit(1)
		}
		for _, id := range doubling {
			// One more run may come on top, of which each operation sends two; in a pair also
			// what waits for the other entity.
			if n := most[id]; n > 3*flood+2*maxRunOperations {
				t.Errorf("%d operations of %s waited; there is room for %d", n, id, flood)
			}
		}
		if !flooded() {
			t.Errorf("only operations that signal these entities were refused: %v; the test needs all of them", s.entities.refused)
		}
		e, err := s.leader.Entity(t.Context(), api.EntityStatusRequest{Entity: ref("@counter@c"), State: true})
		if err != nil || string(e.State) != fmt.Sprint(healthy) {
			t.Errorf("another entity: %+v %v, want state %d", e, err, healthy)
		}
		s.crash()
		if got := s.check(t); got != "" {
			t.Error(got)
		}
	})
}
