package raftlog

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/internal/journal"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// journaled is the state of group 1 at a position.
type journaled struct {
	position []byte
	rows     map[string]string
}

// follow returns a replica's state, and whether its journal leads there from an earlier one. It must lead nowhere else.
func (n *testNode) follow(from journaled) (now journaled, covered bool) {
	t := n.c.t
	it, err := n.host.groupIter(1)
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	if now.position, err = PositionOf(it, 1); err != nil {
		t.Fatal(err)
	}
	now.rows = map[string]string{}
	for it.Next() {
		now.rows[string(it.Key())] = string(valueAt(t, it))
	}
	rows, r := maps.Clone(from.rows), journal.Reader{State: it, Group: 1, Since: from.position, Now: now.position, Memory: 4000}
	err = r.Each(nil, func(key, end, value []byte) bool {
		if delete(rows, string(key)); len(end) > 0 {
			maps.DeleteFunc(rows, func(k, _ string) bool { return k >= string(key) && k < string(end) })
		}
		if value != nil {
			rows[string(key)] = string(value)
		}
		return true
	})
	if !errors.Is(err, journal.ErrGap) && (err != nil || !maps.Equal(rows, now.rows)) {
		t.Fatalf("the journal of %s does not lead from %x to the state at %x: %v", n.id, from.position, now.position, err)
	}
	return now, err == nil
}

// Whatever happens to a replica, its journal is right or says that it has a gap.
func TestJournalThroughFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seed := dose.Seed(1)
		t.Log("seed", seed)
		random := rand.New(rand.NewPCG(seed, 0))
		c := newTestCluster(t, smallLogs, "a", "b", "c")
		c.bootstrap(1)
		write := func(batches int) {
			_, l := c.leader(1)
			for range batches {
				var b pebble.Batch
				for range 4 {
					k := 100 + random.IntN(800)
					switch key := testKey(1, fmt.Sprint(k)); random.IntN(12) {
					case 0:
						_ = b.DeleteRange(key, testKey(1, fmt.Sprint(k+1+random.IntN(20))), nil)
					case 1, 2, 3:
						_ = b.Delete(key, nil)
					default:
						_ = b.Set(key, fmt.Appendf(nil, "%-300d", random.Int())[:random.IntN(2)*300], nil)
					}
				}
				_, _ = l.Propose(b.Repr()) // any part of them may be lost
			}
		}
		var states []journaled
		outcomes := map[bool]int{}
		for round := range dose.Of(12, 100) {
			c.put(1, "round", fmt.Sprint(round)).host.AnnounceBackup(1)
			state, _ := c.put(1, "cut", fmt.Sprint(round)).follow(journaled{})
			states = append(states[max(0, len(states)-2):], state)
			write(10)
			away := c.nodes[c.order[random.IntN(3)]]
			if round%3 == 0 {
				away.stop()
			} else {
				away.crash(random.IntN(100))
			}
			for i := 0; round%6 == 5 && i < 20; i++ {
				write(20)
				time.Sleep(time.Second) // the log is truncated, so a snapshot follows
			}
			away.open()
			away.start(1)
			write(10)
			c.put(1, "end", fmt.Sprint(round))
			for _, n := range c.nodes {
				c.eventually("the replica has caught up", func() bool { return n.read(1, "end") == fmt.Sprint(round) })
				for _, from := range states {
					_, covered := n.follow(from)
					if outcomes[covered]++; round == 0 && !covered {
						t.Errorf("%s has a gap after a plain restart", n.id)
					}
				}
			}
		}
		if outcomes[false] == 0 || outcomes[true] < 2*outcomes[false] {
			t.Errorf("%d journals were complete, and %d had gaps", outcomes[true], outcomes[false])
		}
	})
}

// The keys in a journal name what was deleted, so they go with a compaction.
func TestCompactEmptiesTheJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a")
		c.bootstrap(1)
		c.put(1, "a", "1").host.AnnounceBackup(1)
		from, _ := c.put(1, "b", "1").follow(journaled{})
		n := c.put(1, "c", "1")
		_, before := n.follow(from)
		err := n.host.Compact(t.Context(), nil)
		if _, after := n.follow(from); err != nil || !before || after {
			t.Errorf("complete before: %t, after: %t, %v", before, after, err)
		}
	})
}
