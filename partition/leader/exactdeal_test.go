package leader

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition"
)

// TestDealExactStates deals out states from the middle of exact runs, and the results again. What is committed at one
// moment is a consistent cut.
func TestDealExactStates(t *testing.T) {
	seen := map[string]int{}
	runs := dose.Of(1, 1+*exactRuns/4)
	for i := range runs {
		s := newScenario(*exactSeed + i)
		s.plan = append(s.plan, planStep{0, "the client of i99, whose clock is far ahead, purges an instance", func(w *world) {
			c := &exactClient{w: w, id: "i99", ahead: time.Hour} // so the purge refuses the whole slot
			w.clients, w.ledger.purged = append(w.clients, c), append(w.ledger.purged, c.id)
			c.run("seq:1", "0").send(c.id, &purgeCommand{}).next()
		}})
		for at := 20 * time.Millisecond; at < 12*time.Second; at += at/3 + 10*time.Millisecond {
			s.plan = append(s.plan, planStep{at, "the state is dealt out", func(w *world) {
				state := dealtState{partitions: exactPartitions, of: exactPartitionOf}
				w.must(w.state().Scan(nil, nil, func(key, value []byte) bool { state.add(key, value); return true }))
				want := state.summary(w, seen)
				for _, n := range []int{4 + w.draw("deal", 61), 1 + w.draw("deal", 7), 1} {
					state = state.deal(w, n)
					got := state.summary(w, map[string]int{})
					for _, name := range slices.Concat(slices.Collect(maps.Keys(want)), slices.Collect(maps.Keys(got))) {
						w.require(got[name] == want[name], "a deal changes nothing", "with %d partitions, %q is %q, not %q", n, name, got[name], want[name])
					}
				}
			}})
		}
		if w := s.run(t); w.failure != nil {
			t.Fatal(w.report())
		}
	}
	t.Log(seen)
	for _, what := range []string{"recorded message", "own message", "message", "locks", "tickets", "stream-items", "ready", "purged", "purged-hashes", "tallies"} {
		if runs >= 10 && seen[what] == 0 {
			t.Errorf("no state had: %s", what)
		}
	}
}

// dealtState has the rows of all partitions, in order.
type dealtState struct {
	partitions uint32
	of         func(history.Slot) uint32
	rows       [][2][]byte
}

func (s *dealtState) add(key, value []byte) {
	s.rows = append(s.rows, [2][]byte{bytes.Clone(key), bytes.Clone(value)})
}

func (s *dealtState) Get(key []byte) (found []byte, err error) {
	err = s.Scan(key, append(slices.Clip(key), 0), func(_, value []byte) bool { found = value; return false })
	return found, err
}

func (s *dealtState) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	i := sort.Search(len(s.rows), func(i int) bool { return bytes.Compare(s.rows[i][0], from) >= 0 })
	for i < len(s.rows) && bytes.Compare(s.rows[i][0], to) < 0 && fn(s.rows[i][0], s.rows[i][1]) {
		i++
	}
	return nil
}

// exactPile is the pile of one dealer.
type exactPile struct {
	*dealtState
	appended map[uint32]string
}

func (p exactPile) Insert(_ uint32, key, value []byte) error { p.add(key, value); return nil }

func (p exactPile) Append(to uint32, key, value []byte) error {
	if string(key) <= p.appended[to] {
		return fmt.Errorf("%x is appended out of order", key)
	}
	p.appended[to] = string(key)
	return p.Insert(to, key, value)
}

func (s *dealtState) each(p uint32, row func(key, value []byte) error) error {
	return partition.Scan(s, binary.BigEndian.AppendUint32(nil, p), binary.BigEndian.AppendUint32(nil, p+1), func(key, value []byte) (bool, error) {
		return true, row(key, value)
	})
}

func (s *dealtState) clock(w *world, p uint32) time.Time {
	value, err := s.Get(partition.MetaKey(p))
	w.must(err)
	meta, err := partition.DecodeMeta(value)
	w.must(err)
	return meta.Clock
}

func (s *dealtState) deal(w *world, n int) dealtState {
	next := dealtState{partitions: uint32(n), of: func(slot history.Slot) uint32 { return uint32(int(slot)*n/history.Slots + 1) }}
	deal, pile := partition.NewDeal(s.of, next.of), dealtState{}
	var ends []*partition.LaneEnds
	for p := uint32(1); p <= s.partitions; p++ {
		d, e := deal.Dealer(p, exactPile{&pile, map[uint32]string{}}), partition.NewLaneEnds(p)
		ends = append(ends, e)
		w.must(s.each(p, func(key, value []byte) error {
			value, _, err := partition.RestoreRow(key, value)
			return errors.Join(err, e.Add(key, value), d.Row(key, value))
		}))
		w.must(d.Close())
	}
	w.must(partition.CheckLaneEnds(ends))
	slices.SortStableFunc(pile.rows, func(a, b [2][]byte) int { return bytes.Compare(a[0], b[0]) })
	for p := uint32(1); p <= next.partitions; p++ {
		g := partition.NewGatherer(p, ends, func(key, value []byte) error {
			w.require(len(next.rows) == 0 || bytes.Compare(next.rows[len(next.rows)-1][0], key) < 0, "dealt rows are sorted", "%x", key)
			next.add(key, value)
			return nil
		})
		w.must(errors.Join(pile.each(p, g.Row), g.Close()))
	}
	for p := uint32(1); p <= next.partitions; p++ {
		violations, err := partition.Check(&next, p)
		w.require(err == nil && len(violations) == 0, "a dealt state is consistent", "partition %d of %d: %v, %v", p, n, violations, err)
	}
	for slot := history.Slot(0); slot < history.Slots; slot += 13 {
		w.require(!next.clock(w, next.of(slot)).Before(s.clock(w, s.of(slot))), "clocks never run backward", "in slot %d", slot)
	}
	return next
}

// summary returns what no deal may change: the rows without their partitions, the sums of the counts, and the messages
// that each instance has still to get from each other one.
func (s *dealtState) summary(w *world, seen map[string]int) map[string]string {
	all, sums := map[string]string{}, map[string]partition.Tally{}
	for _, row := range s.rows {
		p, table, name := binary.BigEndian.Uint32(row[0]), tableOfKey(row[0]), string(row[0][4:])
		seen[table.String()]++
		switch table {
		case partition.TableMeta, partition.TableLanes:
		case partition.TableTallies:
			t, err := partition.DecodeTally(row[1])
			w.must(err)
			sums[name] = sums[name].Plus(t)
			all[name] = fmt.Sprint(sums[name])
		case partition.TableOutbox:
			to, number := binary.BigEndian.Uint32(row[0][5:]), binary.BigEndian.Uint64(row[0][9:])
			data, err := partition.ReadOutboxMessage(s, p, to, number)
			w.must(err)
			m, err := partition.DecodeOutboxMessage(data)
			w.must(err)
			w.require(p == s.of(history.SlotOf(m.Hub, m.From)) && to == s.of(m.Slot()), "messages are in their lanes", "%s", partition.Describe(row[0], row[1]))
			lane, err := partition.ReadInLane(s, to, p)
			w.must(err)
			if number <= lane.Received {
				seen["recorded message"]++
				continue
			}
			seen[map[bool]string{true: "own message", false: "message"}[p == to]]++
			all[fmt.Sprint(m.From, " to ", m.To)] += string(data)
		default:
			value, _, err := partition.RestoreRow(row[0], row[1]) // as before each deal
			w.must(err)
			all[name] = "=" + string(value)
			if a, _, err := partition.ParseAddress(row[0]); err == nil {
				w.require(p == s.of(history.SlotOf(a.Hub, a.ID)), "rows are in their partitions", "%s", partition.Describe(row[0], nil))
			}
		}
	}
	return all
}
