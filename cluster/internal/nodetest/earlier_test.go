//go:build long

package nodetest

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Kept executions survive a restore, and go with their instance, whatever deletes it. Each backup checks all rows.
func TestKeptExecutionsLastAsLongAsTheirInstance(t *testing.T) {
	rounds := reprise.NewOrchestrator[string, int]("rounds")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, rounds, func(o *reprise.Orchestration, text string) (int, error) {
				switch {
				case text[0] == '+':
					return 0, rounds.ContinueAsNew(o, text[1:])
				case o.InstanceID() == "open":
					return item.Await(o)
				}
				return 0, nil
			})
		}
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		n := w.start("n1", 1)
		w.ready()
		must(n.SetTaskHub(t.Context(), "", &history.HubSettings{KeepExecutions: 2}))
		ids := []string{"purged", "expired", "open"}
		for _, id := range ids {
			w.submit(startOf("rounds", id, "+++"+strings.Repeat(id, 20_000))) // a payload with rows of its own
		}
		time.Sleep(time.Second) // the run takes its events
		kept := func() (all [][]history.Event) {
			t.Helper()
			for _, id := range ids {
				ref := entityRef(history.InstanceID(id))
				in, err := n.Status(t.Context(), api.StatusRequest{Instance: ref})
				if errors.Is(err, api.ErrNotFound) {
					continue
				}
				must(err)
				for _, e := range in.Earlier {
					page, err := n.History(t.Context(), api.HistoryRequest{Instance: ref, Execution: e.ID, Earlier: true})
					if errors.Is(err, api.ErrNotFound) { // it has just been deleted
						break
					}
					must(err)
					all = append(all, page.Events)
				}
			}
			return all
		}
		before := kept()
		backup, _, _ := w.backUp(n)
		w.crash("n1")
		time.Sleep(2 * testDeathDelay) // the node counts as dead
		n = w.restore("x", backup)
		if len(before) != 6 || !reflect.DeepEqual(kept(), before) || n.Layouts.Hub("default").KeepExecutions != 2 {
			t.Fatalf("%d executions were kept, and the restore has changed them or the setting", len(before))
		}

		left := func(after string, want [][]history.Event) {
			t.Helper()
			w.until(after+" has deleted an instance", func() bool { return len(kept()) <= len(want) })
			_, _, tables := w.backUp(n)
			if rows := tables[partition.TableHistory]; !reflect.DeepEqual(kept(), want) || (rows == 0) != (want == nil) {
				t.Fatalf("after %s, %d executions are left in %d rows, want the last %d", after, len(kept()), rows, len(want))
			}
		}
		_, err := n.Purge(t.Context(), api.PurgeRequest{Instance: entityRef("purged")}, true)
		must(err)
		left("a purge", before[2:])
		must(n.SetTaskHub(t.Context(), "", &history.HubSettings{Retain: history.Retention{Completed: time.Second}}))
		time.Sleep(time.Minute) // then a leader trusts its clock
		left("retention", before[4:])
		must(n.DeleteTaskHub(t.Context(), "default"))
		left("the end of the task hub", nil)
	})
}
