package leader

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// oldStart is an input. It writes an instance as an older release did: without the index, and perhaps without lists.
type oldStart struct {
	*startCommand
	listed bool
}

func (oldStart) fail() {}

func (o oldStart) handle(l *loop) error {
	in, err := l.instances.load(o.Instance)
	if err != nil {
		return err
	}
	l.state.indexing = false
	started := o.started()
	if l.instances.create(in, started); !o.listed {
		in.record.Listing = partition.NotListed
	}
	return l.instances.post(in, newMessage(l.now, started))
}

// The instances of an older release get into the lists and the index. Each page of the backfill has another leader.
func TestBackfillThroughCrashes(t *testing.T) {
	for _, listed := range []bool{true, false} {
		t.Run(fmt.Sprint("listed=", listed), func(t *testing.T) { backfillThroughCrashes(t, listed) })
	}
}

func backfillThroughCrashes(t *testing.T, listed bool) {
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
		start := func(n int) api.StartRequest {
			return api.StartRequest{
				Instance: ref(fmt.Sprint("i", n)), Name: "echo", Execution: history.ExecutionID(fmt.Sprint("x", n)),
				Tags: map[string]string{"odd": fmt.Sprint(n % 2), "long": strings.Repeat("x", backfillBytes/8)},
			}
		}
		readMeta := func() partition.Meta {
			value, err := state.Applied{Reader: s.db}.Get(partition.MetaKey(7))
			must(nil, err)
			meta, err := partition.DecodeMeta(value)
			must(nil, err)
			return meta
		}
		check := func() partition.Meta {
			stored := state.Applied{Reader: s.db}
			if bad, err := partition.Check(stored, 7); err != nil || len(bad) > 0 {
				t.Fatal(bad, err)
			}
			checkSearches(t, rng, stored)
			return readMeta()
		}
		const all = 40
		s.lead()
		for i := range all {
			must(nil, s.leader.loop.inputs.push(oldStart{&startCommand{StartRequest: start(i)}, listed}, internalInputs))
		}
		s.crash()
		old := readMeta()
		old.Listed, old.Indexing, old.IndexedSlots = listed, false, 0
		must(nil, s.db.Set(partition.MetaKey(7), old.Encode(), pebble.NoSync))
		for page, done := 0, false; !done; page++ {
			if page > all/4 {
				t.Fatal("the leaders do not go on where the last one stopped")
			}
			s.lead()
			synctest.Wait()
			meta := check()
			if done = meta.IndexedSlots == history.Slots; !meta.Listed || !meta.Indexing || page == 0 && done {
				t.Fatalf("after page %d: %+v; want complete lists, and a pause after the first page of the index", page, meta)
			}
			must(s.leader.Start(t.Context(), start(all+page)))
			must(s.leader.Purge(t.Context(), api.PurgeRequest{Instance: ref(fmt.Sprint("i", page))}))
			s.crash()
		}
		check()
	})
}
