package raftlog

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/internal/valuefiles"
)

// A frozen state has exactly the entries up to the one that was named, whatever comes later.
func TestFreeze(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a", "b", "c")
		c.bootstrap(1, 2)
		for i := range 10 {
			c.put(1, fmt.Sprint("k", i), "old")
		}
		_, leadership := c.leader(1)
		frozen, err := leadership.Freeze(leadership.Applied())
		if err != nil {
			t.Fatal(err)
		}
		before := rowsOf(t, frozen)
		named := leadership.Applied()
		c.put(1, "k3", "new", "k10", "new")
		if again := rowsOf(t, frozen); again != before {
			t.Errorf("the frozen state changed:\n%s\nbefore:\n%s", again, before)
		}
		if late, err := leadership.Freeze(named); err == nil {
			t.Errorf("a state was frozen after a later entry:\n%s", rowsOf(t, late))
		}
		if err := frozen.Close(); err != nil {
			t.Error(err)
		}
	})
}

// A backup does not wait until a snapshot is installed, because its partition stands still meanwhile.
func TestFreezeDuringInstall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a", "b", "c")
		c.bootstrap(1, 2)
		c.put(1, "k", "v")
		_, leadership := c.leader(1)
		installing := leadership.group.host.streams
		installing <- struct{}{}
		if frozen, err := leadership.Freeze(leadership.Applied()); err == nil {
			t.Errorf("a state was frozen:\n%s", rowsOf(t, frozen))
		}
		<-installing
		frozen, err := leadership.Freeze(leadership.Applied())
		if err != nil {
			t.Fatal(err)
		}
		if err := frozen.Close(); err != nil {
			t.Error(err)
		}
	})
}

// rowsOf returns the rows of an iterator as text.
func rowsOf(t *testing.T, it *valuefiles.Iterator) (text string) {
	t.Helper()
	for ok := it.First(); ok; ok = it.Next() {
		text += fmt.Sprintf("%x = %x\n", it.Key(), valueAt(t, it))
	}
	if err := it.Error(); err != nil {
		t.Fatal(err)
	}
	return text
}

func valueAt(t *testing.T, it *valuefiles.Iterator) []byte {
	t.Helper()
	value, err := it.Value()
	if err != nil {
		t.Fatal(err)
	}
	return value
}
