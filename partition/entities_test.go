package partition

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

var aHolder = &history.ParentInstance{Name: "shop.pay", Instance: "order-1", Execution: "x1", TaskID: 1}

// withEntities returns a store with two instances. One waits for an operation and is in a critical
// section. The other is the entity: locked, with a state, a scheduled operation and a stored message.
func withEntities(t *testing.T) (*mapStore, *Record, *Record) {
	t.Helper()
	s := newMapStore()
	r := NewRecord(&history.ExecutionStarted{Name: "shop.pay", ExecutionID: "x1"}, at(0))
	apply(t, s, r, Turn{Began: at(0), Messages: []*InboxMessage{{Event: event(&history.ExecutionStarted{Name: "shop.pay", ExecutionID: "x1"})}}, Episode: history.Episode{
		Decided: []history.Event{
			{ID: 0, Body: &history.EntityOperationCalled{Target: anEntity.ID, Operation: "balance", Section: history.NoID}},
			{ID: 1, Body: &history.EntityLockRequested{LockSet: []history.InstanceID{anEntity.ID, "@account@b"}}},
		}}})
	section, err := ReadSection(s, anAddress, 1)
	if err != nil {
		t.Fatal(err)
	}
	next, err := LockNext(s, anAddress, r, 1, section)
	if err != nil {
		t.Fatal(err)
	}
	if next.To != "@account@b" {
		t.Errorf("the second entity asked is %s", next.To)
	}
	if err := StoreMessages(s, anAddress, r, []*InboxMessage{{Event: event(&history.EntityLockGranted{TaskID: 1})}}); err != nil {
		t.Fatal(err)
	}

	e := NewEntityRecord(anEntity, "life-1", nil, at(0))
	signal := func() *InboxMessage {
		return &InboxMessage{Event: event(&history.EntityOperationSignaled{Operation: "deposit", ScheduledTime: at(50)})}
	}
	if _, err := ApplyEntityTurn(s, anEntity, e, EntityTurn{Began: at(1), Messages: []*InboxMessage{signal()}, Batch: history.Batch{
		Results: []history.OperationResult{{}}, State: history.Payload("5"),
	}}); err != nil || e.IsGone() {
		t.Fatal(e, err)
	}
	if _, err := LockEntity(s, anEntity, e, &InboxMessage{Event: event(&history.EntityLockRequested{Holder: aHolder})}, at(2)); err != nil {
		t.Fatal(err)
	}
	if _, err := ScheduleSignal(s, anEntity, e, signal()); err != nil {
		t.Fatal(err)
	}
	if err := StoreMessages(s, anEntity, e, []*InboxMessage{signal()}); err != nil {
		t.Fatal(err)
	}
	return s, r, e
}

// TestCheckFindsEntities breaks a correct state in many ways. Check must find each of them.
func TestCheckFindsEntities(t *testing.T) {
	sound, r, e := withEntities(t)
	if v, err := Check(sound, 7); err != nil || len(v) > 0 {
		t.Fatalf("the sound state: %v %v", v, err)
	}
	change := func(fn func(r *Record)) func(*mapStore) {
		return func(s *mapStore) {
			c := *r
			fn(&c)
			s.Set(anAddress.RecordKey(), c.Encode())
		}
	}
	entity := func(fn func(r *Record, e *Entity)) func(*mapStore) {
		return func(s *mapStore) {
			c, d := *e, *e.Entity
			c.Entity = &d
			fn(&c, &d)
			s.Set(anEntity.RecordKey(), c.Encode())
		}
	}
	tests := map[string]struct {
		finds   string
		breakIt func(s *mapStore)
	}{
		"lost call":          {"operation 0 is awaited and has no row", func(s *mapStore) { s.Delete(callKey(anAddress, 0)) }},
		"call of nothing":    {"has 2 awaited operations, the record says 1", func(s *mapStore) { s.Set(callKey(anAddress, 9), Call{}.Encode()) }},
		"wrong calls":        {"has 1 awaited operations, the record says 2", change(func(r *Record) { r.Calls++ })},
		"call after its end": {"has ended and still has pending rows: 0 activities, 0 timers, 0 children, 1 operations", change(func(r *Record) { r.Status = history.Completed })},
		"lost section":       {"critical section 1 was not left and has no row", func(s *mapStore) { s.Delete(sectionKey(anAddress, 1)) }},
		"section of nothing": {"critical section 9 has a row and nothing awaits it", func(s *mapStore) {
			s.Set(sectionKey(anAddress, 9), (&Section{LockSet: []history.InstanceID{"@a@b"}}).Encode())
		}},
		"wrong sections": {"has 1 critical sections, the record says 0", change(func(r *Record) { r.Sections-- })},
		"section not entered": {"was entered: true, its row says false", func(s *mapStore) {
			s.Set(sectionKey(anAddress, 1), (&Section{LockSet: []history.InstanceID{"@a@b"}}).Encode())
		}},
		"section entered without a grant": {"was entered: false, its row says true", func(s *mapStore) {
			c := *r
			messages, _ := ReadInbox(s, anAddress)
			rows.Delete(s, inboxKey(anAddress, messages[0].Number), messages[0].Pieces)
			c.Stored--
			c.Ready = false
			s.Delete(readyKey(anAddress))
			s.Set(anAddress.RecordKey(), c.Encode())
		}},
		"not in the list":   {"list of entities: false, the record says true", func(s *mapStore) { s.Delete(entityKey(anEntity)) }},
		"in the list alone": {"has rows but no record", func(s *mapStore) { s.Set(entityKey(NewAddress(7, "default", "@a@b")), rows.EmptyValue) }},
		"lost state":        {"its state 1 is missing", func(s *mapStore) { rows.Delete(s, stateKey(anEntity, e.Entity.State), 1) }},
		"old state":         {"has state 77 of 1 pieces, the record says 1 of 1", func(s *mapStore) { rows.Set(s, stateKey(anEntity, 77), []byte("1")) }},
		"lost signal":       {"has 0 scheduled operations, the record says 1", func(s *mapStore) { rows.Delete(s, signalKey(anEntity, 0), 1) }},
		"lost signal timer": {"has 1 scheduled operations and 0 timers for them", func(s *mapStore) { s.Delete(Timer{Due: at(50), Address: anEntity, Kind: SignalTimer, ID: 0}.Key()) }},
		"signal timer alone": {"the signal timer 9 due 00:00:50.000 belongs to nothing", func(s *mapStore) {
			s.Set(Timer{Due: at(50), Address: anEntity, Kind: SignalTimer, ID: 9}.Key(), rows.EmptyValue)
		}},
		"wrong signals":         {"has 1 scheduled operations, the record says 2", entity(func(_ *Record, e *Entity) { e.Scheduled++ })},
		"no entity":             {"is an entity by its ID: true, by its record: false", entity(func(r *Record, _ *Entity) { r.Entity = nil })},
		"wrong pieces of state": {"has state 1 of 1 pieces, the record says 1 of 2", entity(func(_ *Record, e *Entity) { e.Pieces++ })},
		"an entity with nothing": {"is an entity with nothing, and still there", func(s *mapStore) {
			a := NewAddress(7, "default", "@a@b")
			c := NewEntityRecord(a, "life", nil, at(0))
			c.Entity.Listed = true
			s.Set(entityKey(a), rows.EmptyValue)
			s.Set(a.RecordKey(), c.Encode())
		}},
		"rows of an entity at an instance": {"is not an entity and has rows of one", func(s *mapStore) { rows.Set(s, stateKey(anAddress, 1), []byte("1")) }},
	}
	for name, test := range tests {
		s := sound.clone()
		test.breakIt(s)
		v, err := Check(s, 7)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if !slices.ContainsFunc(v, func(x Violation) bool { return strings.Contains(x.String(), test.finds) }) {
			t.Errorf("%s: found %v, want %q", name, v, test.finds)
		}
	}
}

// However the holder ends, each entity that it asked for its lock gets one release, and no row of its
// calls and sections is left.
func TestEndReleases(t *testing.T) {
	ends := map[string]*history.ExecutionCompleted{
		"completed": {Status: history.Completed}, "failed": {Status: history.Failed},
		"terminated": {Status: history.Terminated}, "continued": {Status: history.ContinuedAsNew},
	}
	for name, end := range ends {
		s, r, _ := withEntities(t)
		messages, err := ReadInbox(s, anAddress)
		if err != nil {
			t.Fatal(err)
		}
		fx := apply(t, s, r, Turn{Began: at(9), Waiting: messages, Episode: history.Episode{Decided: []history.Event{{ID: 2, Body: end}}}})
		var told []history.InstanceID
		for _, l := range fx.Sent {
			if b, ok := l.Event.Body.(*history.EntityUnlockSent); ok && b.TaskID == 1 && b.Holder.Execution == "x1" && b.Holder.Instance == "order-1" {
				told = append(told, l.To)
			}
		}
		if want := []history.InstanceID{"@account@a", "@account@b"}; !slices.Equal(told, want) {
			t.Errorf("%s: told %v, want %v", name, told, want)
		}
		if r.Calls != 0 || r.Sections != 0 {
			t.Errorf("%s: record %s", name, r)
		}
		if v, err := Check(s, 7); err != nil || len(v) > 0 {
			t.Errorf("%s: %v %v", name, v, err)
		}
	}
}

// The entry that removes the last reason for an entity deletes its rows. If the same entry creates the
// entity again, the new execution must not use the deleted keys.
func TestEntityGoes(t *testing.T) {
	s, _, e := withEntities(t)
	messages, err := ReadInbox(s, anEntity)
	if err != nil {
		t.Fatal(err)
	}
	due, err := ReadSignal(s, anEntity, 0, at(50))
	if err != nil || due == nil {
		t.Fatal(due, err)
	}
	if err := UnlockEntity(s, anEntity, e, &InboxMessage{Event: event(&history.EntityUnlockSent{TaskID: 1, Holder: aHolder})}, at(60)); err != nil || e.IsGone() {
		t.Error(e, err)
	}
	none := history.OperationResult{}
	fx, err := ApplyEntityTurn(s, anEntity, e, EntityTurn{Began: at(61), Messages: append(messages, due), Batch: history.Batch{Results: []history.OperationResult{none, none}}, OldState: history.Payload("5")})
	if err != nil || !e.IsGone() || len(fx.Sent) > 0 {
		t.Errorf("%s, effects %+v, %v", e, fx, err)
	}
	for k := range s.rows {
		if a, _, err := ParseAddress([]byte(k)); err == nil && a == anEntity || Table(k[rows.TableHeader-1]) == TableEntities {
			t.Errorf("left over: %s", Describe([]byte(k), s.rows[k]))
		}
	}
	next := NewEntityRecord(anEntity, "life-2", e, at(62))
	if next.NextMessage != e.NextMessage || next.Entity.LastState != e.Entity.LastState || next.Entity.NextSignal != e.Entity.NextSignal {
		t.Errorf("after %+v %+v comes %+v %+v", e, e.Entity, next, next.Entity)
	}
}

func TestValidateSections(t *testing.T) {
	const a, b = "@account@a", "@account@b"
	lock := func(id int32, set ...history.InstanceID) history.Event {
		return history.Event{ID: id, Body: &history.EntityLockRequested{LockSet: set}}
	}
	call := func(id, section int32, target history.InstanceID) history.Event {
		return history.Event{ID: id, Body: &history.EntityOperationCalled{Target: target, Operation: "get", Section: section}}
	}
	unlock := func(id, section int32) history.Event {
		return history.Event{ID: id, Body: &history.EntityUnlockSent{TaskID: section}}
	}
	s := newMapStore()
	s.Set(sectionKey(anAddress, 1), (&Section{LockSet: []history.InstanceID{a, b}, Acquired: 1}).Encode())
	granted := []*InboxMessage{{Event: event(&history.EntityLockGranted{TaskID: 1})}}
	tests := []struct {
		what     string
		messages []*InboxMessage
		decided  []history.Event
		fails    string
	}{
		{"not entered", nil, []history.Event{call(2, 1, a)}, "does not hold it"},
		{"entered by a message", granted, []history.Event{call(2, 1, a), call(3, history.NoID, "@other@c")}, ""},
		{"not of the lock set", granted, []history.Event{call(2, 1, "@account@c")}, "does not hold it"},
		{"no such section", granted, []history.Event{call(2, 0, a)}, "does not hold it"},
		{"left", granted, []history.Event{unlock(2, 1), call(3, 1, a)}, "does not hold it"},
		{"nested", granted, []history.Event{lock(2, a)}, "inside another one"},
		{"one after the other", granted, []history.Event{unlock(2, 1), lock(3, a)}, ""},
		{"the next one is not entered", granted, []history.Event{unlock(2, 1), lock(3, a), call(4, 3, a)}, "does not hold it"},
		{"two at once", granted, []history.Event{unlock(2, 1), lock(3, a), lock(4, b)}, "inside another one"},
		{"not sorted", granted, []history.Event{unlock(2, 1), lock(3, b, a)}, "not sorted"},
		{"twice the same", granted, []history.Event{unlock(2, 1), lock(3, a, a)}, "not sorted"},
		{"no entity", granted, []history.Event{unlock(2, 1), lock(3, "order-2")}, "not of the form"},
		{"of nothing", granted, []history.Event{unlock(2, 1), lock(3)}, "over 0 entities"},
	}
	for _, test := range tests {
		r := &Record{Execution: "x1", LastID: 1, OpenWork: OpenWork{Sections: 1}}
		ep := history.Episode{Decided: test.decided}
		err := Validate(r, ep)
		if err == nil {
			err = ValidateSections(s, anAddress, r, test.messages, ep)
		}
		switch {
		case test.fails == "" && err != nil:
			t.Errorf("%s: %v", test.what, err)
		case test.fails != "" && (!errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), test.fails)):
			t.Errorf("%s: %v, want %q", test.what, err, test.fails)
		}
	}
}

func TestValidateBatch(t *testing.T) {
	r := &Record{LastID: 3, Entity: &Entity{}}
	one := []history.OperationResult{{}}
	tests := map[string]struct {
		fails string
		batch history.Batch
	}{
		"no result":        {"0 results of 1 operations", history.Batch{}},
		"too many":         {"2 results of 1 operations", history.Batch{Results: append(one, one...)}},
		"an activity":      {"TaskScheduled of an entity", history.Batch{Results: one, Decided: []history.Event{{ID: 4, Body: &history.TaskScheduled{Name: "a"}}}}},
		"a child":          {"an entity awaits a sub-orchestration", history.Batch{Results: one, Decided: []history.Event{{ID: 4, Body: &history.SubOrchestrationInstanceCreated{Instance: "i", Name: "n"}}}}},
		"a call":           {"EntityOperationCalled of an entity", history.Batch{Results: one, Decided: []history.Event{{ID: 4, Body: &history.EntityOperationCalled{Target: "@a@b", Operation: "o"}}}}},
		"used ID":          {"decision with ID 3 after 3", history.Batch{Results: one, Decided: []history.Event{{ID: 3, Body: &history.EntityOperationSignaled{Target: "@a@b", Operation: "o"}}}}},
		"no target":        {`entity ID "b" is not of the form`, history.Batch{Results: one, Decided: []history.Event{{ID: 4, Body: &history.EntityOperationSignaled{Target: "b", Operation: "o"}}}}},
		"no operation":     {"the operation has no name", history.Batch{Results: one, Decided: []history.Event{{ID: 4, Body: &history.EntityOperationSignaled{Target: "@a@b"}}}}},
		"end to nobody":    {"the operation's name has", history.Batch{Results: one, Decided: []history.Event{{ID: 4, Body: &history.SubOrchestrationInstanceCreated{Instance: "i", Name: "n", Detached: true, TellEnd: strings.Repeat("o", 1000)}}}}},
		"awaited and told": {"an entity awaits a sub-orchestration", history.Batch{Results: one, Decided: []history.Event{{ID: 4, Body: &history.SubOrchestrationInstanceCreated{Instance: "i", Name: "n", TellEnd: "o"}}}}},
		"cancels a child":  {"an entity cancels a sub-orchestration", history.Batch{Results: one, Decided: []history.Event{{ID: 4, Body: &history.SubOrchestrationInstanceCanceled{TaskID: 1, Request: true}}}}},
		"cancels entity":   {"begins with @, which only entities may", history.Batch{Results: one, Decided: []history.Event{{ID: 4, Body: &history.SubOrchestrationInstanceCanceled{Request: true, Instance: "@a@b"}}}}},
		"event to nowhere": {"begins with @, which only entities may", history.Batch{Results: one, Decided: []history.Event{{ID: 4, Body: &history.EventSent{Instance: "@a@b", Name: "n"}}}}},
	}
	for name, test := range tests {
		if err := ValidateBatch(r, 1, test.batch); !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), test.fails) {
			t.Errorf("%s: %v, want %q", name, err, test.fails)
		}
	}
	fine := history.Batch{Results: one, Decided: []history.Event{
		{ID: 4, Body: &history.EntityOperationSignaled{Target: "@a@b", Operation: "o"}},
		{ID: 5, Body: &history.SubOrchestrationInstanceCreated{Instance: "i", Name: "n", Detached: true}},
		{ID: 6, Body: &history.SubOrchestrationInstanceCreated{Instance: "j", Name: "n", Detached: true, TellEnd: "o"}},
		{ID: 7, Body: &history.SubOrchestrationInstanceCanceled{TaskID: history.NoID, Request: true, Instance: "i", Reason: "late"}},
	}}
	if err := ValidateBatch(r, 2, fine); err != nil {
		t.Error(err)
	}
}

// An entity that never ends does not run out of IDs: it gets a new execution.
func TestLongLife(t *testing.T) {
	s := newMapStore()
	e := NewEntityRecord(anEntity, "life-1", nil, at(0))
	e.LastID = lastEntityID - 1
	fx, err := ApplyEntityTurn(s, anEntity, e, EntityTurn{Began: at(1), Messages: []*InboxMessage{{Event: event(&history.EntityOperationSignaled{Operation: "o"})}}, Batch: history.Batch{
		Results: []history.OperationResult{{}}, State: history.Payload("1"),
		Decided: []history.Event{{ID: lastEntityID, Body: &history.EntityOperationSignaled{Target: "@a@b", Operation: "o"}}},
	}})
	if err != nil || len(fx.Sent) != 1 || fx.Sent[0].FromExecution != "life-1" {
		t.Errorf("%+v %v", fx, err)
	}
	if e.Execution != history.NextExecution("life-1") || e.LastID != history.NoID || e.Entity.State == 0 {
		t.Errorf("record %+v", e)
	}
}

// An instance that stands still is listed by the entity for which it waits. When that one is locked, the
// instance waits for the next one, so it must leave that list.
func TestLockNextMoves(t *testing.T) {
	s := newMapStore()
	started := &history.ExecutionStarted{Name: "shop.pay", ExecutionID: "x1"}
	r := NewRecord(started, at(0))
	r.Listing = ToBeListed
	apply(t, s, r, Turn{Began: at(0), Messages: []*InboxMessage{{Event: event(started)}}, Episode: history.Episode{
		Decided: []history.Event{{ID: 0, Body: &history.EntityLockRequested{LockSet: []history.InstanceID{"@account@a", "@account@b"}}}},
	}})
	if err := Settle(s, anAddress, r); err != nil {
		t.Fatal(err)
	}
	section, err := ReadSection(s, anAddress, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := LockNext(s, anAddress, r, 0, section); err != nil {
		t.Fatal(err)
	}
	from, to := TableRange(7, TableWaits)
	if err := s.Scan(from, to, func(key, _ []byte) bool {
		t.Errorf("left over: %s", Describe(key, nil))
		return true
	}); err != nil {
		t.Fatal(err)
	}
	if !r.Listing.Moves() {
		t.Errorf("it is listed as %s", r.Listing)
	}
}
