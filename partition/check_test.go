package partition

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// TestCheckFinds breaks a correct state in many ways. Check must find each of them.
func TestCheckFinds(t *testing.T) {
	sound, r := running(t)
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
	tests := map[string]struct {
		finds   string
		breakIt func(s *mapStore)
	}{
		"no record":              {"has rows but no record", func(s *mapStore) { s.Delete(anAddress.RecordKey()) }},
		"lost activity":          {"activity 1 is awaited and not pending", func(s *mapStore) { s.Delete(anAddress.ActivityKey(1)) }},
		"lost timer":             {"the timer timer 2 due 00:00:10.000 is not in the table", func(s *mapStore) { s.Delete(Timer{Due: at(10), Address: anAddress, Kind: UserTimer, ID: 2}.Key()) }},
		"lost timer of instance": {"timer 2 is awaited and not armed", func(s *mapStore) { s.Delete(timerOfKey(anAddress, 2)) }},
		"lost retry timer":       {"the retry timer 0 due 00:00:05.000 is not in the table", func(s *mapStore) { s.Delete(Timer{Due: at(5), Address: anAddress, Kind: RetryTimer, ID: 0}.Key()) }},
		"lost message":           {"has 0 stored messages, the record says 1", func(s *mapStore) { s.Delete(rows.PieceKey(inboxKey(anAddress, middleNumber+1), 0)) }},
		"lost episode":           {"0 episodes and 0 events, the record says 1 and 6", func(s *mapStore) { s.Delete(rows.PieceKey(historyKey(anAddress, "x1", 0), 0)) }},
		"not ready":              {"ready list: false, the record says true", func(s *mapStore) { s.Delete(readyKey(anAddress)) }},
		"hash without slot": {"later than that of the slot", func(s *mapStore) {
			row := stored()["purged-hash"]
			s.Set(row[0], row[1])
		}},
		"timer of nothing": {"the timer timer 2 due 00:00:09.000 belongs to nothing", func(s *mapStore) {
			s.Set(Timer{Due: at(9), Address: anAddress, Kind: UserTimer, ID: 2}.Key(), rows.EmptyValue)
		}},
		"parked by row only":    {"the record says not-parked", func(s *mapStore) { s.Set(parkedKey(anAddress, Parked{Cause: Unbound, Name: "x"}), rows.EmptyValue) }},
		"parked by record only": {"parked rows [], the record says unbound", change(func(r *Record) { r.Parked = Parked{Cause: Unbound, Name: "x"} })},
		"ended with rows":       {"has ended and still has pending rows: 2 activities, 2 timers", change(func(r *Record) { r.Status = history.Completed })},
		"wrong events":          {"1 episodes and 6 events, the record says 1 and 7", change(func(r *Record) { r.Events++ })},
		"wrong episodes":        {"1 episodes and 6 events, the record says 2 and 6", change(func(r *Record) { r.Episodes++ })},
		"wrong last ID":         {"the last decision has ID 3, the record says 4", change(func(r *Record) { r.LastID++ })},
		"pending with history":  {"is Pending without its start in the inbox", change(func(r *Record) { r.Status = history.Pending })},
		"other execution":       {"history of execution x1, which is gone", change(func(r *Record) { r.Execution = "x2" })},
		"a message twice": {"TaskCompleted of=#3: nothing awaits it", func(s *mapStore) {
			c := *r
			if err := StoreMessages(s, anAddress, &c, []*InboxMessage{{Event: event(&history.TaskCompleted{TaskID: 3})}}); err != nil {
				t.Fatal(err)
			}
		}},
		"activity after its end": {"activity 3 has a row and nothing awaits it", func(s *mapStore) {
			c := *r
			c.Activities++
			s.Set(anAddress.ActivityKey(3), (&Activity{Execution: "x1", Name: "c"}).Encode())
			s.Set(anAddress.RecordKey(), c.Encode())
		}},
		"timer fired early": {"before it was due at 00:00:10.000", func(s *mapStore) {
			c := *r
			apply(t, s, &c, Turn{Began: at(1), Messages: []*InboxMessage{{Event: event(&history.TimerFired{TimerID: 2, FireAt: at(10)})}}})
		}},
		"time runs backward": {"time runs backward at event 6", func(s *mapStore) {
			c := *r
			apply(t, s, &c, Turn{Began: at(-1)})
		}},
		"progress of nothing": {"progress of activity 9, which is not pending", func(s *mapStore) { s.Set(progressKey(anAddress, 9), []byte{1, 0, 0x91, 0xc0}) }},
		"an outside timer of nothing": {"the outside timer 1 due 00:00:09.000 belongs to nothing", func(s *mapStore) {
			s.Set(Timer{Due: at(9), Address: anAddress, Kind: OutsideTimer, ID: 1}.Key(), rows.EmptyValue)
		}},
		"history of an execution before": {"history of execution x0, which is gone", func(s *mapStore) {
			rows.Set(s, historyKey(anAddress, "x0", 0), nil)
		}},
		"a message without an instance": {"has rows but no record", func(s *mapStore) {
			rows.Set(s, inboxKey(NewAddress(7, "default", "nobody"), middleNumber+1), nil)
		}},
		"a child held for nothing":     {"child 9 is held back", func(s *mapStore) { s.Set(childKey(anAddress, 9), Child{HeldIn: 1}.Encode()) }},
		"a custom status that is gone": {"has a custom status: true, the record says false", change(func(r *Record) { r.CustomStatus = 0 })},
		"an orphan piece of a reply": {"a piece without its row: updates", func(s *mapStore) {
			s.Set(rows.PieceKey(replyKey(updateKey(anAddress, ByTime, at(0), "r1")), 1), rows.PieceValue(2, nil))
		}},
		"an orphan piece": {"a piece without its row: history", func(s *mapStore) { s.Set(rows.PieceKey(historyKey(anAddress, "x1", 0), 1), rows.PieceValue(1, nil)) }},
		"waits for nothing": {"waits for nothing", func(s *mapStore) {
			a := NewAddress(7, "default", "idle")
			c := &Record{Execution: "x9", Status: history.Running, LastID: history.NoID, InboxUse: InboxUse{NextMessage: 1}}
			s.Set(a.RecordKey(), c.Encode())
		}},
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

func TestQueuesAndLimitersAreCheckedAndDescribed(t *testing.T) {
	s, queue, limiter := newMapStore(), QueueAddress{Partition: 7, Hub: "default", Name: "shared"}, LimiterAddress(7, "default", "shared")
	_, err := ChangeQueue(s, queue, history.QueueChange{Declared: &history.QueueLimits{PerKey: 1, WhenFull: history.FullCancelsOldest}}, at(1))
	must(t, err)
	for _, m := range []history.QueueMessage{
		{Op: history.QueueAsk}, {Op: history.QueueRelease, Strays: &history.Strays{All: []history.Stray{{}}}}, {Op: history.QueueBook, Age: 9},
	} {
		m.Ordered, m.Entry.Queue = true, queue.Name
		_, err = ApplyQueueMessage(nil, s, queue, "run", &m, at(1))
		must(t, err)
	}
	WriteLimiter(s, limiter, Limiter{Version: 1})
	WriteLimiterKey(s, limiter, "acme", LimiterKey{})
	if v, err := Check(s, 7); len(v) > 0 || err != nil {
		t.Fatal(v, err)
	}
	for key, value := range s.rows {
		if table, got := TableOf(key), Describe([]byte(key), value); table != TableTimers && !strings.HasPrefix(got, table.String()+" default/shared") {
			t.Errorf("a row of %s is described as %s", table, got)
		}
	}
	for _, table := range []Table{TableQueues, TableTimers, TableLimiters} {
		broken := s.clone()
		broken.DeleteRange(TableRange(7, table))
		if v, err := Check(broken, 7); len(v) == 0 {
			t.Errorf("Check does not miss table %s; %v", table, err)
		}
	}
}
