package partition

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// partition/leader/exactdeal_test.go deals out states that leaders have written. These tests have the rare rows.

func namedTables() (all []Table) {
	for number := range 256 {
		if t := Table(number); !strings.HasPrefix(t.String(), "table-") {
			all = append(all, t)
		}
	}
	return all
}

func TestEveryTableIsDealtOut(t *testing.T) {
	file, err := parser.ParseFile(gotoken.NewFileSet(), "internal/rows/keys.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	tables := 0
	for node := range ast.Preorder(file) {
		spec, ok := node.(*ast.ValueSpec)
		if !ok || fmt.Sprint(spec.Type) != "Table" {
			continue
		}
		number, err := strconv.Atoi(spec.Values[0].(*ast.BasicLit).Value)
		if how := dealingOf(Table(number)); err != nil || how.slot == nil && how.deal == nil {
			t.Errorf("a restore into other partitions does not know %s; add it to dealingOf", spec.Names[0])
		}
		tables++
	}
	if named := len(namedTables()); tables != named {
		t.Errorf("keys.go declares %d tables and names %d", tables, named)
	}
}

func TestEveryFieldOfMetaIsJoined(t *testing.T) {
	joined := []string{"Clock", "Cut", "Counts", "Listed", "Indexing", "IndexedSlots", "Freeze", "Thawed"} // RestoreRow clears the last two
	for field := range reflect.TypeFor[Meta]().Fields() {
		if !slices.Contains(joined, field.Name) {
			t.Errorf("decide in joinMeta what becomes of %s when partitions are merged", field.Name)
		}
	}
}

// evenly divides the slots among n partitions.
func evenly(n int) func(history.Slot) uint32 {
	return func(s history.Slot) uint32 { return uint32(int(s)*n/history.Slots + 1) }
}

// idIn returns an ID with a prefix that belongs to partition p of n.
func idIn(prefix string, p uint32, n int) history.InstanceID {
	for i := 0; ; i++ {
		if id := history.InstanceID(fmt.Sprint(prefix, i)); evenly(n)(history.SlotOf("default", id)) == p {
			return id
		}
	}
}

type slicePile map[uint32][][2][]byte

func (p slicePile) Insert(to uint32, key, value []byte) error {
	p[to] = append(p[to], [2][]byte{bytes.Clone(key), bytes.Clone(value)})
	return nil
}

func (p slicePile) Append(to uint32, key, value []byte) error { return p.Insert(to, key, value) }

// tryDeal deals out a store that has the rows of all partitions.
func tryDeal(old *mapStore, from, to int) (dealt *mapStore, err error) {
	deal, pile, dealt := NewDeal(evenly(from), evenly(to)), slicePile{}, newMapStore()
	var ends []*LaneEnds
	for p := uint32(1); p <= uint32(from); p++ {
		d, e := deal.Dealer(p, pile), NewLaneEnds(p)
		ends = append(ends, e)
		err := Scan(old, rows.TableKey(p, 0, 0), rows.TableKey(p+1, 0, 0), func(key, value []byte) (bool, error) {
			return true, errors.Join(d.Row(key, value), e.Add(key, value))
		})
		if err := errors.Join(err, d.Close()); err != nil {
			return nil, err
		}
	}
	err = CheckLaneEnds(ends)
	for p := uint32(1); p <= uint32(to); p++ {
		var last string
		g := NewGatherer(p, ends, func(key, value []byte) error {
			if string(key) <= last {
				return fmt.Errorf("%x comes after %x", key, last)
			}
			last, dealt.rows[string(key)] = string(key), bytes.Clone(value)
			return nil
		})
		slices.SortStableFunc(pile[p], func(a, b [2][]byte) int { return bytes.Compare(a[0], b[0]) })
		for _, row := range pile[p] {
			err = errors.Join(err, g.Row(row[0], row[1]))
		}
		err = errors.Join(err, g.Close())
	}
	return dealt, err
}

func mustDeal(t *testing.T, old *mapStore, from, to int) *mapStore {
	t.Helper()
	dealt, err := tryDeal(old, from, to)
	if err != nil {
		t.Fatal(err)
	}
	for p := range uint32(to) {
		if violations, err := Check(dealt, p+1); err != nil || len(violations) > 0 {
			t.Fatalf("partition %d: %v, %v", p+1, violations, err)
		}
	}
	return dealt
}

func eventTo(from, to history.InstanceID, name string, bytes int) *OutboxMessage {
	return &OutboxMessage{Hub: "default", From: from, To: to, Event: event(&history.EventRaised{Name: name, Input: make(history.Payload, bytes)})}
}

// twoWithMessages returns two partitions. The first has messages of each sort, from a quarter of the slots to others.
func twoWithMessages() *mapStore {
	s := newMapStore()
	a, b, c, d := idIn("a", 1, 4), idIn("b", 2, 4), idIn("c", 3, 4), idIn("d", 4, 4)
	WriteOutbox(s, 1, 1, 3, eventTo(a, b, "own-1", 0))
	WriteOutbox(s, 1, 1, 9, eventTo(a, b, "own-2", 0))
	SetOutLane(s, 1, 1, OutLane{Next: 12})
	WriteOutbox(s, 1, 2, 254, eventTo(a, c, "recorded", 3*rows.UnsplitBytes))
	WriteOutbox(s, 1, 2, 255, eventTo(a, c, "first", 0))
	WriteOutbox(s, 1, 2, 256, eventTo(b, d, "other", 0))
	WriteOutbox(s, 1, 2, 257, eventTo(a, c, "long", 3*rows.UnsplitBytes))
	WriteOutbox(s, 1, 2, 258, eventTo(a, c, "last", 0))
	WriteOutbox(onlyAhead{s}, 1, 2, 259, eventTo(a, c, "uncommitted", 3*rows.UnsplitBytes))
	SetOutLane(s, 1, 2, OutLane{Next: 259})
	SetInLane(s, 2, 1, InLane{Received: 254})
	return s
}

// onlyAhead loses the entry that is being made.
type onlyAhead struct{ Store }

func (onlyAhead) Set(_, _ []byte) {}
func (onlyAhead) Delete([]byte)   {}

func TestDealMessages(t *testing.T) {
	for n, want := range map[int]string{
		1: "1>1#1 own-1, 1>1#2 own-2, 1>1#3 first, 1>1#4 other, 1>1#5 long, 1>1#6 last",
		4: "1>2#1 own-1, 1>2#2 own-2, 1>3#1 first, 1>3#2 long, 1>3#3 last, 2>4#1 other",
	} {
		dealt := mustDeal(t, twoWithMessages(), 2, n)
		var got []string
		for from := uint32(1); from <= uint32(n); from++ {
			lanes, err := ReadOutLanes(dealt, from)
			for _, to := range slices.Sorted(maps.Keys(lanes)) {
				err = errors.Join(err, ReadOutbox(dealt, from, to, 0, func(number uint64, data []byte, _ int) bool {
					m, err := DecodeOutboxMessage(data)
					if err != nil {
						t.Fatal(err)
					}
					got = append(got, fmt.Sprintf("%d>%d#%d %s", from, to, number, m.Event.Body.(*history.EventRaised).Name))
					return true
				}))
			}
			if in, _ := ReadInLane(dealt, from, 1); err != nil || in.Received != 0 {
				t.Errorf("partition %d has received %d messages: %v", from, in.Received, err)
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%d partitions have %q, want %s", n, got, want)
		}
	}
}

func TestDealRefusesDamage(t *testing.T) {
	for want, damage := range map[string]func(*mapStore){
		"comes after 255":         func(s *mapStore) { s.Delete(rows.PieceKey(outboxKey(1, 2, 256), 0)) },
		"lacks a piece":           func(s *mapStore) { s.Delete(rows.PieceKey(outboxKey(1, 2, 257), 2)) },
		"does not know the table": func(s *mapStore) { s.rows[string(rows.TableKey(1, 200, 0))] = rows.EmptyValue },
		"does not belong":         func(s *mapStore) { s.Set(readyKey(NewAddress(1, "default", idIn("x", 2, 2))), rows.EmptyValue) },
	} {
		s := twoWithMessages()
		damage(s)
		if _, err := tryDeal(s, 2, 3); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func FuzzDealRow(f *testing.F) {
	for _, table := range namedTables() {
		for _, rest := range []string{"", "\x00", "\x80abcdefgh", "hub\x00\x01", "hub\x00\x02abcdefgh", "\x14\x14", "hub\x00name\x00"} {
			f.Add(byte(table), []byte(rest), rows.EmptyValue)
		}
	}
	deal := NewDeal(evenly(1), evenly(3))
	f.Fuzz(func(t *testing.T, table byte, rest, value []byte) {
		pile := slicePile{}
		d := deal.Dealer(1, pile)
		if errors.Join(d.Row(append(rows.TableKey(1, Table(table), 0), rest...), value), d.Close()) != nil {
			return
		}
		for p, dealt := range pile {
			if len(dealt) == 0 || !bytes.HasPrefix(dealt[0][0], rows.TableKey(p, 0, 0)[:4]) {
				t.Errorf("partition %d gets %x", p, dealt)
			}
		}
	})
}

func TestDealUnfinishedRows(t *testing.T) {
	s := newMapStore()
	a := NewAddress(1, "default", idIn("a", 3, 3))
	for _, row := range [][]byte{inboxKey(a, 1), historyKey(a, "x", 0), replyKey(updateKey(a, ByMinute, at(0), "r")), replyKey(updateKey(a, ByTime, at(0), "r"))} {
		rows.Set(onlyAhead{s}, row, make([]byte, 2*rows.UnsplitBytes))
	}
	dealt := mustDeal(t, s, 1, 3)
	if len(dealt.rows) != len(s.rows) {
		t.Errorf("%d rows have become %d", len(s.rows), len(dealt.rows))
	}
	if err := DeleteOrphans(dealt, 3); err != nil || len(dealt.rows) > 0 {
		t.Errorf("the new leader leaves %d rows: %v", len(dealt.rows), err)
	}
}

func TestDealMetaAndAnswers(t *testing.T) {
	s := newMapStore()
	s.Set(MetaKey(1), Meta{Clock: at(9), Cut: 4, Listed: true}.Encode())
	s.Set(MetaKey(2), Meta{Clock: at(5), Cut: 4}.Encode())
	named := NewAddress(2, "default", idIn("a", 3, 3))
	SetAnswer(s, named, ByTime, "old", at(1), Answer{Started: true})
	SetReceipt(s, named, "long", at(1), Receipt{Sent: at(1)})
	SetPurged(s, 2, history.SlotOf(named.Hub, named.ID), at(2))
	for p := range uint32(2) {
		SetAnswer(s, NewAddress(p+1, "", ""), ByMinute, fmt.Sprint("purge-", p+1), at(1), Answer{Purged: 1})
		SetAnswer(s, NewAddress(p+1, "", ""), ByMinute, "both", at(1), Answer{Purged: 1})
	}
	dealt := mustDeal(t, s, 2, 3)
	for p, want := range map[uint32]struct {
		meta    Meta
		answers string
	}{
		1: {Meta{Clock: at(9), Cut: 4, Listed: true}, "[purge-1 both]"},
		2: {Meta{Clock: at(9), Cut: 4}, "[purge-1 purge-2 both]"},
		3: {Meta{Clock: at(5), Cut: 4}, "[purge-2 both]"},
	} {
		answers := slices.DeleteFunc([]string{"purge-1", "purge-2", "both"}, func(request string) bool {
			answer, err := ReadAnswer(dealt, NewAddress(p, "", ""), ByMinute, request, at(1))
			return err != nil || answer == nil
		})
		if meta := dealt.rows[string(MetaKey(p))]; !bytes.Equal(meta, want.meta.Encode()) || fmt.Sprint(answers) != want.answers {
			t.Errorf("partition %d has %s and %v, want %+v", p, Describe(MetaKey(p), meta), answers, want)
		}
	}
	named.Partition = 3
	answer, err1 := ReadAnswer(dealt, named, ByTime, "old", at(1))
	receipt, err2 := ReadReceipt(dealt, named, "long", at(1), at(0), at(2))
	purged, err3 := ReadPurged(dealt, 3)
	if err := errors.Join(err1, err2, err3); err != nil || answer == nil || receipt == nil || len(purged) != 1 {
		t.Errorf("the instance's new partition has %v, %v and %v: %v", answer, receipt, purged, err)
	}
}

func TestDealFailedSignals(t *testing.T) {
	for _, c := range []struct {
		what                      string
		entities, each, bytes, to int
	}{
		{"more partitions", 12, 3, 0, 5},
		{"one partition", 12, 3, 0, 1},
		{"more than one log took", 12, maxFailedOfEntity + 5, 0, 1},
		{"larger than one log was", 8, (3 << 20) / history.MaxFailedInputBytes, history.MaxFailedInputBytes, 1},
	} {
		s := newMapStore()
		var all []Address
		for i := range c.entities {
			p := uint32(i%2 + 1)
			all = append(all, NewAddress(p, "default", idIn(fmt.Sprint("@e@", i, "-"), p, 2)))
			failed := make([]history.FailedSignal, c.each)
			for n := range failed {
				failed[n] = history.FailedSignal{Operation: fmt.Sprint(n), Time: at(float64(i)), Input: make(history.Payload, c.bytes), Failure: &history.Failure{Message: "no"}}
			}
			other := NewAddress(evenly(2)(history.SlotOf("other", all[i].ID)), "other", all[i].ID)
			if err := errors.Join(KeepFailedSignals(s, all[i], failed, 0), KeepFailedSignals(s, other, failed[:1], 0)); err != nil {
				t.Fatal(err)
			}
			if i%3 == 0 { // it has rows of both forms
				if err := KeepFailedSignals(s, all[i], failed[:2], 1<<24); err != nil {
					t.Fatal(err)
				}
			}
		}
		dealt := mustDeal(t, s, 2, c.to)
		for _, a := range all {
			was, counted, err1 := ReadFailedSignals(s, a)
			is, counts, err2 := ReadFailedSignals(dealt, NewAddress(evenly(c.to)(history.SlotOf(a.Hub, a.ID)), a.Hub, a.ID))
			if err := errors.Join(err1, err2); err != nil || counts != counted || !reflect.DeepEqual(is, was) {
				t.Errorf("%s: %s had %d signals of %d, and has %d of %d: %v", c.what, a, len(was), counted, len(is), counts, err)
			}
		}
	}
}

func TestDealDroppedEvents(t *testing.T) {
	s, event := newMapStore(), []history.FailedSignal{{Operation: "paid", Time: at(1), Failure: &history.Failure{Message: "no run"}}}
	in := func(partitions, i int) Address {
		id := history.InstanceID(fmt.Sprint("order-", i))
		return NewAddress(evenly(partitions)(history.SlotOf("default", id)), "default", id)
	}
	for i := range 20 {
		if err := KeepFailedSignals(s, in(2, i), event, 1<<24); err != nil {
			t.Fatal(err)
		}
	}
	dealt := mustDeal(t, s, 2, 5)
	for i := range 20 {
		if kept, _, err := ReadFailedSignals(dealt, in(5, i)); err != nil || len(kept) != 1 {
			t.Errorf("%s has %d events: %v", in(5, i), len(kept), err)
		}
	}
}

func TestDealUsedIDs(t *testing.T) {
	s, secret := newMapStore(), history.Secret("secret")
	in := func(partitions, i int) Address {
		id := history.InstanceID(fmt.Sprint("order-", i))
		return NewAddress(evenly(partitions)(history.SlotOf("default", id)), "default", id)
	}
	for i := range 20 {
		if err := KeepGeneration(s, secret, in(2, i), &Record{Name: "pay", Status: history.Completed, Lineage: Lineage{Generation: 1, Chosen: true}}, Expired); err != nil {
			t.Fatal(err)
		}
	}
	dealt := mustDeal(t, s, 2, 5)
	for i := range 20 {
		a := in(5, i)
		past, err := ReadPast(dealt, secret, a, nil)
		if counted, _ := HasMarks(dealt, a.Partition, a.Hub); err != nil || past.Run == nil || !counted {
			t.Errorf("%s has the past %+v, counted: %t: %v", a, past, counted, err)
		}
	}
}

// A dealer cannot hold a count for each list, so the parts must add up.
func TestDealManyLists(t *testing.T) {
	s := newMapStore()
	for i := range 3 * maxDealtTallies {
		a := NewAddress(1, "default", history.InstanceID(fmt.Sprint(i)))
		r := &Record{Name: fmt.Sprint("name-", i%(maxDealtTallies+1)), Listing: ListingOf(history.Completed, false), HistoryUse: HistoryUse{Bytes: 10}}
		s.rows[string(a.RecordKey())], s.rows[string(listKey(a, r, r.Listing))] = r.Encode(), rows.EmptyValue
	}
	dealt, err := tryDeal(s, 1, 2)
	var sum Tally
	for p := range uint32(2) {
		err = errors.Join(err, ReadTallies(dealt, p+1, "", func(_ List, t Tally) (bool, error) { sum = sum.Plus(t); return true, nil }))
	}
	if want := (Tally{3 * maxDealtTallies, 30 * maxDealtTallies}); err != nil || sum != want {
		t.Errorf("the lists have %+v, want %+v: %v", sum, want, err)
	}
}
