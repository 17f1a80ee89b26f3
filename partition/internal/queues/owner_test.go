package queues

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// testQueue is the owner of one queue on a store in memory.
type testQueue struct {
	t          testing.TB
	store      *mapStore
	addr       Address
	unfinished bool
}

func newTestQueue(t testing.TB) *testQueue {
	return &testQueue{t: t, store: newMapStore(), addr: Address{7, "default", "runs"}}
}

func (q *testQueue) result(effects Effects, err error) []rows.OutboxMessage {
	q.t.Helper()
	if err != nil {
		q.t.Fatal(err)
	}
	q.unfinished = effects.Unfinished
	return effects.Messages
}

func (q *testQueue) send(from history.InstanceID, m history.QueueMessage) []rows.OutboxMessage {
	q.store.trace = nil
	m.Entry.Queue, m.Ticket.Run = q.addr.Name, "ff"
	return q.result(Apply(nil, q.store, q.addr, from, &m, at(1)))
}

// entryOf returns the key of an instance of the tests: its ID up to the dash.
func entryOf(id string) history.QueueEntry {
	key, _, _ := strings.Cut(id, "-")
	return history.QueueEntry{Key: key}
}

func (q *testQueue) ask(ids ...string) (sent []rows.OutboxMessage) {
	for _, id := range ids {
		ask := history.QueueMessage{Op: history.QueueAsk, Entry: entryOf(id), Returning: strings.HasSuffix(id, "back")}
		sent = append(sent, q.send(history.InstanceID(id), ask)...)
	}
	return sent
}

func (q *testQueue) release(id string) []rows.OutboxMessage {
	return q.send(history.InstanceID(id), history.QueueMessage{Op: history.QueueRelease, Entry: entryOf(id)})
}

func (q *testQueue) change(c history.QueueChange) []rows.OutboxMessage {
	return q.result(Change(q.store, q.addr, c, at(1)))
}

func (q *testQueue) finish() (sent []rows.OutboxMessage) {
	for q.unfinished {
		sent = append(sent, q.result(Serve(q.store, q.addr, at(1)))...)
	}
	return sent
}

func (q *testQueue) check() {
	q.t.Helper()
	if violations, err := q.store.violations(); err != nil || len(violations) > 0 {
		q.t.Fatal(violations, err)
	}
}

func TestKeysTakeTurnsAndReturningRunsGoFirst(t *testing.T) {
	q := newTestQueue(t)
	q.change(history.QueueChange{InAll: new(1)})
	var order []string
	for sent := q.ask("a-1", "a-2", "a-3", "a-4", "b-1", "b-2", "c-1", "c-back"); len(sent) == 1; sent = q.release(string(sent[0].To)) {
		order = append(order, string(sent[0].To))
	}
	if got, want := strings.Join(order, " "), "a-1 c-back a-2 b-1 c-1 a-3 b-2 a-4"; got != want {
		t.Errorf("the runs got their places in the order %s, want %s", got, want)
	}
}

func TestRaisedLimitIsServedInPages(t *testing.T) {
	const keys = 3*Page + 1
	q := newTestQueue(t)
	q.change(history.QueueChange{PerKey: new(1)})
	for i := range 3 * keys {
		q.ask(fmt.Sprintf("k%d-%d", i%keys, i))
	}
	first := len(q.change(history.QueueChange{PerKey: new(2)}))
	second := len(q.change(history.QueueChange{PerKey: new(3)})) // in the middle of the first pass
	q.check()
	q.unfinished = false // a new leader finds it in the row
	if err := Scan(q.store, Address{Partition: 7}, func(l Listed) bool { q.unfinished = l.Unfinished; return true }); err != nil {
		t.Fatal(err)
	}
	if rest := len(q.finish()); first != Page || second != Page || first+second+rest != 2*keys {
		t.Errorf("%d, %d and %d places were granted, want two pages and %d in all", first, second, rest, 2*keys)
	}
	q.check()
}

// rowCounter counts the rows that are read and written.
type rowCounter struct {
	*mapStore
	rows int
}

func (s *rowCounter) Get(key []byte) ([]byte, error) {
	s.rows++
	return s.mapStore.Get(key)
}

func (s *rowCounter) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	s.rows += 1000 // it may walk over deleted rows
	return s.mapStore.Scan(from, to, fn)
}

func TestQueueStepsCostTheSameWithManyWaiters(t *testing.T) {
	cost := func(waiters int) int {
		q := newTestQueue(t)
		q.change(history.QueueChange{PerKey: new(1), InAll: new(1)})
		for i := range waiters {
			q.ask(fmt.Sprintf("k%d-%d", i/3, i))
		}
		s := &rowCounter{mapStore: q.store.clone()}
		for _, m := range []history.QueueMessage{{Op: history.QueueRelease}, {Op: history.QueueAsk}} {
			m.Entry, m.Ticket.Run = history.QueueEntry{Queue: "runs", Key: "k0"}, "ff"
			q.result(Apply(nil, s, q.addr, "k0-0", &m, at(2)))
		}
		return s.rows + len(s.trace)
	}
	if few, many := cost(12), cost(3000); few != many || few > 40 {
		t.Errorf("a release and an ask touch %d rows with 12 waiters, and %d with 3000", few, many)
	}
}

func TestQueueIsDeletedOnlyWithoutRuns(t *testing.T) {
	q := newTestQueue(t)
	if _, err := Change(q.store, q.addr, history.QueueChange{Paused: new(true)}, at(1)); !errors.Is(err, ErrUnknown) {
		t.Errorf("the pause of an unknown queue: %v", err)
	}
	q.change(history.QueueChange{Key: new("b"), PerKey: new(2)})
	if sent := q.ask("a-1"); len(sent) > 0 {
		t.Errorf("an undeclared queue has sent %v", sent)
	}
	if _, err := Change(q.store, q.addr, history.QueueChange{Delete: true}, at(1)); !errors.Is(err, ErrInUse) {
		t.Errorf("the deletion of a queue with a run: %v", err)
	}
	if n, err := DeleteIdle(q.store, 7, "default"); n != 0 || err != nil {
		t.Errorf("%d queues with runs were deleted; %v", n, err)
	}
	q.release("a-1")
	if q.change(history.QueueChange{Delete: true}); len(q.store.Store) > 0 {
		t.Errorf("%d rows are left", len(q.store.Store))
	}
}

func TestQueueKeysAreListedInPages(t *testing.T) {
	q := newTestQueue(t)
	q.ask("-1", "a-1", "ab-1", "b-1", "c-1")
	var pages []string
	for query, more := (history.QueueQuery{Max: 2}), true; more; {
		d, err := Read(q.store, q.addr, query)
		if err != nil {
			t.Fatal(err)
		}
		for _, k := range d.KeyStates {
			pages = append(pages, k.Key)
		}
		pages, query.From, more = append(pages, "|"), d.Next, d.Next != ""
	}
	if want := []string{"", "a", "|", "ab", "b", "|", "c", "|"}; !slices.Equal(pages, want) {
		t.Errorf("the pages are %q, want %q", pages, want)
	}
}

func TestInvalidQueueChanges(t *testing.T) {
	for want, c := range map[string]history.QueueChange{
		"queue":          {},
		"negative":       {Queue: "q", PerKey: new(-1)},
		"whole queue":    {Queue: "q", Key: new("a"), Delete: true},
		"set for one":    {Queue: "q", Key: new("a"), InAll: new(1)},
		"cannot declare": {Queue: "q", Key: new("a"), Declared: &history.QueueLimits{}},
		"control":        {Queue: "q", Key: new("a\x00")},
		"no limit":       {Queue: "q", Declared: &history.QueueLimits{WhenFull: history.FullRefuses}},
	} {
		if err := ValidateChange(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want an error with %q", c, err, want)
		}
	}
}

// busyQueue has rows in all tables.
func busyQueue(t testing.TB) *testQueue {
	q := newTestQueue(t)
	q.change(history.QueueChange{Declared: &history.QueueLimits{PerKey: 1, InAll: 9, MaxWaiting: 300, WhenFull: history.FullCancelsOldest}, InAll: new(1)})
	q.change(history.QueueChange{Key: new("b"), PerKey: new(0), MaxWaiting: new(5)})
	q.ask("a-1", "a-2", "b-back")
	q.change(history.QueueChange{Paused: new(true)})
	return q
}

func TestCheckMissesNoRowOfAQueue(t *testing.T) {
	q := busyQueue(t)
	q.check()
	for key, value := range q.store.Store {
		s := q.store.clone()
		delete(s.Store, key)
		if violations, err := s.violations(); err == nil && len(violations) == 0 {
			t.Errorf("Check does not miss %s", describe([]byte(key), value))
		}
	}
}
