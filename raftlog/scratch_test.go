package raftlog

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
)

func TestScratchRowsDoNotOutliveTheProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a")
		c.bootstrap(1)
		c.put(1, "key", "value")
		n, l := c.leader(1)
		store, prefix := l.Scratch()
		if err := errors.Join(store.Set(prefix, []byte("row"), pebble.NoSync), store.Flush()); err != nil {
			t.Fatal(err)
		}
		n.crash(100)
		n.open()
		if _, _, err := n.host.State().Get(prefix); !errors.Is(err, pebble.ErrNotFound) {
			t.Errorf("read a scratch row after a crash: %v", err)
		}
		if got := n.read(1, "key"); got != "value" {
			t.Errorf("the state has %q", got)
		}
	})
}
