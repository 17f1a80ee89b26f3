package partition

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

const longExecution = "0123456789abcdef0123456789abcdef"

// stepper is a run that takes its turns as it is told.
type stepper struct {
	t       *testing.T
	s       *mapStore
	r       *Record
	compact bool
	now     time.Time
	caller  uint64
}

func newStepper(t *testing.T, compact bool) *stepper {
	started := &history.ExecutionStarted{Name: "order", ExecutionID: longExecution}
	g := &stepper{t: t, s: newMapStore(), r: NewRecord(started, at(0)), compact: compact, now: at(0)}
	g.r.Listing = ToBeListed
	g.s.rows[string(MetaKey(7))] = Meta{Indexing: true, IndexedSlots: history.Slots}.Encode()
	g.turn([]*InboxMessage{{Event: event(started)}}, nil, &history.TaskScheduled{Name: "a"})
	return g
}

func (g *stepper) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *stepper) turn(messages []*InboxMessage, tags map[string]string, decided ...history.Body) {
	g.now = g.now.Add(time.Second)
	turn := Turn{Began: g.now, Messages: messages, Compact: g.compact, Caller: g.caller, Payloads: new(PayloadCache), Episode: history.Episode{Tags: tags}}
	for i, b := range decided {
		turn.Episode.Decided = append(turn.Episode.Decided, history.Event{ID: g.r.LastID + 1 + int32(i), Body: b})
	}
	apply(g.t, g.s, g.r, turn)
}

func resultOf(id int32, result string) []*InboxMessage {
	return []*InboxMessage{{Event: event(&history.TaskCompleted{TaskID: id, Result: history.Payload(result)})}}
}

func (g *stepper) step(name, value string) {
	g.turn(resultOf(g.r.LastID, value), nil, &history.TaskScheduled{Name: name, Input: history.Payload(value)})
}

func (g *stepper) pending() (ids []int32, all []*Activity) {
	g.must(ReadActivities(g.s, anAddress, func(id int32, a *Activity) bool {
		ids, all = append(ids, id), append(all, a)
		return true
	}))
	return ids, all
}

// act does something that only depends on the random numbers and on what readers see.
func (g *stepper) act(random *rand.Rand) {
	ids, all := g.pending()
	i := random.IntN(len(ids))
	next := &history.TaskScheduled{Name: string(rune('a' + random.IntN(3))), Input: history.Payload(strings.Repeat("1", random.IntN(2000)))}
	switch random.IntN(20) {
	case 0:
		next.Retry = policy
	case 1:
		next.Version = "2"
	case 2:
		next.Options = &history.TaskOptions{Priority: 2, AtMostOnce: random.IntN(2) == 0}
	case 3:
		next.Options = &history.TaskOptions{ScheduleToClose: time.Hour}
	case 4:
		next.Input = history.Payload(strings.Repeat("2", 3000))
	}
	result := resultOf(ids[i], "1")
	switch n := random.IntN(30); {
	case n == 0:
		g.turn(result, nil, next, next)
	case n == 1:
		g.turn(nil, nil, next)
	case n == 2:
		g.turn([]*InboxMessage{{Event: event(&history.EventRaised{Name: "e"})}}, nil)
	case n == 3:
		g.turn(result, map[string]string{"n": fmt.Sprint(g.r.LastID)}, next)
	case n == 4:
		g.must(StoreMessages(g.s, anAddress, g.r, result))
		g.turn(result, nil, next)
	case n == 5:
		RecordMayHaveActed(g.s, anAddress, ids[i], all[i])
	case n == 6:
		g.turn(nil, nil, &history.TaskCanceled{TaskID: ids[i]}, next)
	case n == 7:
		g.must(Settle(g.s, anAddress, g.r))
	case n == 8:
		g.caller++
	case n == 9: // a new leader
		var err error
		g.r, err = ReadRecord(g.s, anAddress)
		g.must(err)
	case n == 10: // the leader counts on the next turn to store this
		g.r.DroppedEvents++
		g.turn(result, nil, next)
	case n == 11:
		g.s = restoredStore(g.t, g.s)
	case len(ids) > 1:
		g.turn(result, nil)
	default:
		g.turn(result, nil, next)
	}
}

// view returns all that readers see.
func (g *stepper) view() string {
	r, err := ReadRecord(g.s, anAddress)
	g.must(err)
	var text strings.Builder
	g.must(ReadHistory(g.s, anAddress, r.StoredAs(), max(r.Episodes-2, 0), r.Episodes, func(_ int64, data []byte) (bool, error) {
		fmt.Fprintf(&text, "episode %x\n", data)
		return true, nil
	}))
	r.compact = false
	fmt.Fprintf(&text, "%s %x\n", r, r.Encode())
	ids, all := g.pending()
	for i, a := range all {
		fmt.Fprintf(&text, "listed #%d %x\n", ids[i], a.Encode())
	}
	for id := r.LastID - 2*maxStepsBehind; id <= r.LastID+1; id++ {
		a, err := ReadActivity(g.s, anAddress, id)
		if g.must(err); a != nil {
			fmt.Fprintf(&text, "read #%d %x\n", id, a.Encode())
		}
	}
	from, to := TableRange(7, TableInstances)
	g.must(g.s.Scan(from, to, func(_, value []byte) bool { // as a restore does
		stored, err := DecodeRecord(value)
		g.must(err)
		fmt.Fprintln(&text, "counts", stored.counted)
		return true
	}))
	g.must(ReadTallies(g.s, 7, "", func(l List, t Tally) (bool, error) {
		fmt.Fprintln(&text, l, t)
		return true, nil
	}))
	violations, err := Check(g.s, 7)
	g.must(err)
	for _, v := range violations {
		if !strings.Contains(v.What, "tallies") { // only a leader counts the rows of lists
			g.t.Fatal(v)
		}
	}
	return text.String()
}

// TestCompactRunsReadTheSame compares compact runs with runs that write every row.
func TestCompactRunsReadTheSame(t *testing.T) {
	for seed := range uint64(8) {
		whole, compact := newStepper(t, false), newStepper(t, true)
		for n := range uint64(150) {
			whole.act(rand.New(rand.NewPCG(seed, n)))
			compact.act(rand.New(rand.NewPCG(seed, n)))
			if got, want := compact.view(), whole.view(); got != want {
				t.Fatalf("seed %d, action %d:\n%s\nwant:\n%s", seed, n, got, want)
			}
		}
		compact.turn(nil, nil, &history.ExecutionCompleted{Status: history.Completed})
		compact.must(DeleteInstance(compact.s, anAddress, compact.r))
		delete(compact.s.rows, string(MetaKey(7)))
		for key, value := range compact.s.rows {
			t.Errorf("seed %d: left over: %s", seed, Describe([]byte(key), value))
		}
	}
}

func TestPlainStepsWriteOneRow(t *testing.T) {
	g := newStepper(t, true)
	for n := 1; n <= 2*(maxStepsBehind+1); n++ {
		g.s.take()
		g.step(fmt.Sprint("step-", n), "1")
		want := 1
		if n%(maxStepsBehind+1) == 0 {
			want = 3 // with the record and the lone activity
		}
		if written := slices.DeleteFunc(g.s.trace, func(line string) bool { return line[0] != '+' }); len(written) != want {
			t.Errorf("step %d has written %q, want %d rows", n, written, want)
		}
	}
}

// TestOnlyNewExecutionsAreCompact raises the format level while a run is open.
func TestOnlyNewExecutionsAreCompact(t *testing.T) {
	old, raised := newStepper(t, false), newStepper(t, false)
	raised.compact = true
	old.step("b", "1")
	raised.step("b", "1")
	if !maps.EqualFunc(old.s.rows, raised.s.rows, bytes.Equal) {
		t.Errorf("the run has written:\n%s", raised.s.take())
	}
}

// TestHistoriesShareNoKeys restarts a run with an ID that its caller has chosen. The old history must go if it has the same name.
func TestHistoriesShareNoKeys(t *testing.T) {
	for id, earlier := range map[history.ExecutionID]int{"other": 1, longExecution: 0, shortName(longExecution): 0} {
		g := newStepper(t, true)
		g.step("b", "1")
		g.step("c", "1")
		g.turn(resultOf(g.r.LastID, "1"), nil, &history.ExecutionCompleted{Status: history.Completed})
		old, started := g.r, &history.ExecutionStarted{Name: "order", ExecutionID: id}
		g.r = NewRecord(started, g.now)
		g.r.Listing = ToBeListed
		g.must(RestartInstance(g.s, anAddress, old, g.r))
		g.turn([]*InboxMessage{{Event: event(started)}}, nil, &history.TaskScheduled{Name: "a"})
		r, err := ReadRecord(g.s, anAddress)
		g.must(err)
		if ids, _ := g.pending(); len(r.Earlier) != earlier || r.Episodes != 1 || !slices.Equal(ids, []int32{0}) {
			t.Errorf("%s has %d earlier executions, %d episodes and the activities %v; want %d, 1 and [0]", id, len(r.Earlier), r.Episodes, ids, earlier)
		}
	}
}

// TestCompactGolden reads stored rows of a run that is two steps behind, and compares them with what is written now. How
// a row is packed depends on the processor, so the test never rewrites a row that it can read.
func TestCompactGolden(t *testing.T) {
	g := newStepper(t, true)
	g.step("b", `"a result that becomes the next input"`)
	g.step("c", `"a result that becomes the next input"`)
	datadriven.RunTest(t, "testdata/compact.golden.txt", func(t *testing.T, d *datadriven.TestData) string {
		if d.Cmd == "earlier" {
			r := &Record{Name: "order", Lineage: Lineage{Earlier: []Earlier{endedExecution(g.r)}}}
			read, err := DecodeRecord(r.Encode())
			g.must(err)
			return fmt.Sprintf("%x\n%s\n", r.Encode(), read.Of(longExecution).StoredAs())
		}
		stored, keys := newMapStore(), slices.Sorted(maps.Keys(g.s.rows))
		keys = slices.DeleteFunc(keys, func(key string) bool { _, ok := VisibleOwner(key); return !ok })
		var text strings.Builder
		lines := strings.Split(d.Expected, "\n")
		for _, key := range keys {
			value := g.s.rows[key]
			if i := slices.Index(lines, hex.EncodeToString([]byte(key))); i >= 0 {
				old, _ := hex.DecodeString(lines[i+1])
				was, _ := rows.Unpack(old)
				if is, _ := rows.Unpack(value); bytes.Equal(was, is) {
					value = old
				}
			}
			stored.rows[key] = value
			fmt.Fprintf(&text, "%x\n%x\n%s\n", key, value, Describe([]byte(key), value))
		}
		g.s = stored
		r, err := ReadRecord(stored, anAddress)
		g.must(err)
		ids, all := g.pending()
		return text.String() + fmt.Sprintf("read: %s\nread: #%d %s\n", r, ids[0], all[0].describe())
	})
}
