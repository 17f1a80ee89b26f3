package raftlog

import (
	"testing"
	"time"
)

// damageValue flips a bit of a value, and lets the node find that.
func (n *testNode) damageValue(number int) (path string) {
	n.c.t.Helper()
	path = n.filesWith(large(number))[0]
	n.flipAt(path, 50)
	if err := n.host.Scrub(n.c.t.Context()); err != nil {
		n.c.t.Fatal(err)
	}
	n.wantDamaged(false, path)
	return path
}

// wantRepaired waits for the repair, and checks that it is durable.
func (n *testNode) wantRepaired(number int) {
	n.c.t.Helper()
	n.c.eventually("the repair", func() bool { return len(n.host.DamagedFiles()) == 0 })
	n.crash(0)
	n.open()
	if err := n.tryStart(1); err != nil {
		n.c.t.Fatal(err)
	}
	n.awaitLarge(number, number+1)
	if err := n.host.Scrub(n.c.t.Context()); err != nil {
		n.c.t.Fatal(err)
	}
	n.wantDamaged(false)
}

func TestDamagedValueIsFetched(t *testing.T) {
	for _, ofLeader := range []bool{false, true} {
		withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, victim *testNode) {
			if ofLeader {
				victim = leads
			}
			leads.c.putLarge(0, 1)
			victim.awaitLarge(0, 1)
			victim.damageValue(0)
			victim.wantRepaired(0)
		})
	}
}

func TestDamagedValueIsFetchedFromARow(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, victim *testNode) {
		c := leads.c
		c.putLarge(0, 3)
		c.deleteKeys(0)
		barrier, err := leads.group[1].Barrier()
		if err != nil {
			t.Fatal(err)
		}
		c.put(1, "key", "second") // the log keeps its last entry
		for _, n := range c.nodes {
			if n == victim {
				continue
			}
			if err := n.host.Compact(t.Context(), map[GroupID]uint64{1: barrier}); err != nil || len(n.host.values.All()) > 0 {
				t.Fatalf("%s keeps the files %v: %v", n.id, n.host.values.All(), err)
			}
		}
		victim.damageValue(1)
		victim.wantRepaired(1)
	})
}

func TestValueWithoutAnIntactCopyStaysDamaged(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, victim *testNode) {
		leads.c.putLarge(0, 1)
		for _, n := range leads.c.nodes {
			if n.awaitLarge(0, 1); n != victim {
				n.flipAt(n.filesWith(large(0))[0], 20)
			}
		}
		path := victim.damageValue(0)
		time.Sleep(time.Minute) // for several tries
		victim.wantDamaged(false, path)
	})
}
