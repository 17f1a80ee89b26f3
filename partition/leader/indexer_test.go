package leader

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// Each page of the backfill has another leader. In between, one leads that has not heard of the new level.
func TestBackfillThroughCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, rng := newStory(t), rand.New(rand.NewPCG(1, 2))
		defer s.close()
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		start := func(id, n int) {
			must(s.leader.Start(t.Context(), StartRequest{
				Instance: ref(fmt.Sprint("i", id)), Name: "echo", Execution: history.ExecutionID(fmt.Sprint("x", n)),
				Tags: map[string]string{"odd": fmt.Sprint(n % 2), "long": strings.Repeat("x", backfillBytes/8)},
			}))
		}
		check := func() partition.Meta {
			stored := state.Applied{Reader: s.db}
			if bad, err := partition.Check(stored, 7); err != nil || len(bad) > 0 {
				t.Fatal(bad, err)
			}
			checkSearches(t, rng, stored)
			value, err := stored.Get(partition.MetaKey(7))
			must(nil, err)
			meta, err := partition.DecodeMeta(value)
			must(nil, err)
			return meta
		}
		const all = 40
		s.levelsBack.Store(1)
		s.lead()
		for i := range all {
			start(i, i)
		}
		time.Sleep(time.Minute) // of the bubble's time
		if check().Indexing {
			t.Fatal("the index is on below its level")
		}
		for page := 0; check().IndexedSlots < history.Slots; page++ {
			if page > all/4 {
				t.Fatal("the leaders do not go on where the last one stopped")
			}
			for back := range int32(2) {
				s.crash()
				s.levelsBack.Store(back)
				s.lead()
				synctest.Wait()
			}
			if page == 0 && check().IndexedSlots == history.Slots {
				t.Fatal("the backfill has not paused")
			}
			start(all+page, all+page)
			must(s.leader.Purge(t.Context(), PurgeRequest{Instance: ref(fmt.Sprint("i", page))}))
		}
	})
}
