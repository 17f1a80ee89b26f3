package leader

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// While the leader counts the rows of an older version, it also writes rows. Each is counted once.
func TestCountsWhileCounting(t *testing.T) {
	seed := dose.Seed(1)
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	db := openState(t)
	defer func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	}()
	c := newLoop(Config{Partition: 7, Log: newFakeLog(db, 1), Logger: slog.New(slog.DiscardHandler), Limits: Limits{}.withDefaults()})
	rows := map[string]bool{}
	write := func() {
		key := partition.Timer{
			Due: time.Unix(rng.Int64N(1000), 0), Address: partition.NewAddress(7, "default", "a"), Kind: partition.UserTimer, ID: rng.Int32(),
		}.Key()
		if rng.IntN(2) == 0 {
			from, _ := partition.ParkedNameRange(7, partition.Parked{Cause: partition.Unbound + partition.ParkCause(rng.IntN(3)), Name: "o"})
			key = fmt.Append(from, rng.Uint64())
		}
		c.state.Set(key, []byte{1, 0})
		rows[string(key)] = true
	}
	for range 5 * rowsPerPage {
		write()
	}
	c.state.Counts = state.Counts{Left: partition.CountedRanges(7)}
	for len(c.state.Counts.Left) > 0 {
		if c.state.Counts.Recorded() != nil {
			t.Fatal("the counts are recorded before they are complete")
		}
		for range 20 {
			write()
		}
		deleted := 0
		for key := range rows {
			c.state.Delete([]byte(key))
			delete(rows, key)
			if deleted++; deleted == 15 {
				break
			}
		}
		if err := c.state.CountPage(); err != nil {
			t.Fatal(err)
		}
	}
	var want partition.Counts
	for key := range rows {
		want.Add([]byte(key), 1)
	}
	if got := c.state.Counts.Recorded(); got == nil || *got != want || want.Timers == 0 {
		t.Errorf("counted %+v, want %+v", got, want)
	}
}

// A leader counts the rows if an older version wrote the record. The next leader finds the
// counts there.
func TestCountsOfAnOlderVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const scheduled = 2*rowsPerPage + 10
		s := newStory(t)
		defer s.close()
		start := func(id string) {
			req := api.StartRequest{Instance: ref(id), Name: "echo", Execution: history.ExecutionID("x-" + id), ScheduledStart: time.Now().Add(time.Hour)}
			if _, err := s.leader.Start(context.Background(), req); err != nil {
				t.Fatal(err)
			}
		}
		s.lead()
		for i := range scheduled {
			start(fmt.Sprint("a", i))
		}
		s.crash()
		if err := s.db.Set(partition.MetaKey(7), partition.Meta{Clock: time.Now()}.Encode(), pebble.NoSync); err != nil {
			t.Fatal(err)
		}
		for epoch := range int64(2) {
			s.lead()
			synctest.Wait()
			if got := s.leader.Stats(); !got.Counted || got.Counts.Timers != scheduled+epoch {
				t.Errorf("epoch %d: counted %t, %d timers, want %d", epoch, got.Counted, got.Counts.Timers, scheduled+epoch)
			}
			start(fmt.Sprint("b", epoch))
			if bad, err := partition.Check(state.Applied{Reader: s.db}, 7); err != nil || len(bad) > 0 {
				t.Errorf("epoch %d: %v %v", epoch, bad, err)
			}
			s.crash()
		}
	})
}
