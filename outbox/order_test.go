//go:build long

package outbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// watch replaces the cluster by one that fails for the instance "stuck". The function returns what has arrived.
func (r rig) watch() (arrived func() []history.InstanceID) {
	var mu sync.Mutex
	var all []history.InstanceID
	r.intercept(func(_ context.Context, call *client.Call) error {
		if call.Instance == "stuck" {
			return client.ErrNoSpace
		}
		mu.Lock()
		defer mu.Unlock()
		all = append(all, call.Instance)
		return nil
	})
	return func() []history.InstanceID {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(all)
	}
}

func (r rig) raiseMany(id history.InstanceID, n int) {
	r.commit(func(tx *sql.Tx) (err error) {
		for range n {
			err = errors.Join(err, Raise(r.Context(), r.box, tx, id, word, ""))
		}
		return err
	})
}

func TestDeclaredKeyKeepsTheOrderOfRows(t *testing.T) {
	declared := waiter.InQueue(reprise.NewQueue("q"), func(customer string) reprise.Place { return reprise.Place{Key: customer} })
	onTables(t, func(r rig) {
		arrived := r.watch()
		for _, row := range [][2]string{{"stuck", "acme"}, {"behind", "acme"}, {"other", "other"}} {
			_, err := Run(r.Context(), r.box, r.alone(), declared, row[1], client.WithID(history.InstanceID(row[0])))
			r.must(err)
		}
		if r.tryDue(); fmt.Sprint(arrived()) != "[other]" {
			r.Errorf("behind a start that fails: %s", arrived())
		}
	})
}

func TestOnlyStartsOfOneKeyWait(t *testing.T) {
	onTables(t, func(r rig) {
		arrived, key := r.watch(), client.InQueueNamed("q", "k")
		r.startIn("stuck", key)
		r.raiseMany("near", 1)
		r.startIn("near", key)
		r.raiseMany("near", 1)
		r.raiseMany("stuck", pageRows)
		r.startIn("far", client.WithTags(map[string]string{history.QueueTag: "q", history.QueueKeyTag: "k"}))
		r.startIn("other key", client.InQueueNamed("q", "l"))
		r.startIn("other queue", client.InQueueNamed("p", "k"))
		r.tryDue()
		if got := fmt.Sprint(slices.Sorted(slices.Values(arrived()))); got != "[near other key other queue]" {
			r.Fatalf("behind a start that fails: %s", got)
		}
		_, err := r.box.exec(r.Context(), `UPDATE {rows} SET refused = 1 WHERE instance = 'stuck'`)
		r.must(err)
		r.tryDue()
		if got := fmt.Sprint(arrived()[3:]); got != "[near near far]" {
			r.Errorf("after its refusal: %s", got)
		}
	})
}

func TestCopiesShareTheRows(t *testing.T) {
	onDialects(t, func(t *testing.T, dialect Dialect) {
		d := newDatabase(t, dialect)
		r := d.rig(t, newRig(t, SQLite).c)
		r.dropIndex()
		arrived, want := r.watch(), map[byte][]history.InstanceID{}
		for n := range 200 {
			id := history.InstanceID(fmt.Sprintf("%c%d", 'a'+n/2%20, n))
			r.startIn(id, client.InQueueNamed("q", string(id[0])))
			want[id[0]] = append(want[id[0]], id)
		}
		var pools []*sql.DB
		for range 4 {
			box, err := d.open(r.box.client, t.Output())
			r.must(err)
			t.Cleanup(func() { box.db.Close() })
			box.target.Store(r.box.target.Load())
			pools = append(pools, box.db)
			rig{T: t, box: box}.relay()
		}
		r.drained()
		for key, ids := range want {
			if got := slices.DeleteFunc(arrived(), func(id history.InstanceID) bool { return id[0] != key }); !slices.Equal(got, ids) {
				t.Errorf("%v have arrived; want %v", got, ids)
			}
		}
		for _, db := range pools {
			if n := db.Stats().OpenConnections; n > 1 {
				t.Errorf("a relay has %d connections", n)
			}
		}
	})
}

func TestNewRowNeedsNoSweep(t *testing.T) {
	r := newRig(t, SQLite)
	arrived, l := r.watch(), r.box.newLine(untried)
	r.raiseMany("stuck", 3*pageRows)
	r.settle(l)
	r.raiseMany("new", 1)
	l.asked = true
	r.must(l.round(t.Context()))
	if l.gather(nil); len(arrived()) != 1 || l.unfinished() {
		t.Errorf("after one page, %v have arrived; the search: %+v", arrived(), l.search)
	}
}

func TestBacklogDelaysNoOtherRow(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx, arrived, fresh, again := r.Context(), r.watch(), r.box.newLine(untried), r.box.newLine(tried)
		change := func(statement string) {
			_, err := r.box.exec(ctx, statement)
			r.must(err)
		}
		r.must(r.box.maintain(ctx))
		r.settle(again) // neither line sweeps after its first poll
		r.startIn("stuck", client.InQueueNamed("q", "k"))
		r.raiseMany("stuck", pageRows)
		r.startIn("far", client.InQueueNamed("q", "k"))
		r.raiseMany("late", 1)
		change(`UPDATE {rows} SET refused = 1 WHERE instance = 'late'`) // as if it were not committed
		r.raiseMany("delivered", pageRows)
		change(`DELETE FROM {rows} WHERE instance = 'delivered'`)
		r.raiseMany("stuck", 1)
		r.settle(fresh)

		change(`UPDATE {rows} SET refused = 0`)
		if r.settle(fresh); fmt.Sprint(arrived()) != "[late]" {
			r.Fatalf("after a late commit: %v", arrived())
		}
		change(`UPDATE {rows} SET instance = 'retried' WHERE id = 1`)
		r.after(firstPause)
		if r.settle(again); fmt.Sprint(arrived()) != "[late retried far]" {
			r.Errorf("after the pause: %v", arrived())
		}
	})
}

func TestClaimsAreBoundedInBytes(t *testing.T) {
	r := newRig(t, SQLite)
	r.raiseMany("a", 2)
	r.raiseMany("b", 1)
	r.must(r.box.takeTurn(t.Context(), true, func(s session) error {
		begun, left, err := s.claim([]int64{1, 3}, maxDeliveries, 1)
		if len(begun) != 1 || len(begun[0].rows) != 1 || !slices.Equal(left, []int64{3}) {
			t.Errorf("claimed %v, and left %v", begun, left)
		}
		return err
	}))
}

// The search has found the second row. Then the first one was committed, and after that the third was written.
func TestClaimKeepsTheOrderAfterALateCommit(t *testing.T) {
	onDatabases(t, func(r rig) {
		r.raiseMany("a", 3)
		r.must(r.box.takeTurn(r.Context(), true, func(s session) error {
			begun, _, err := s.claim([]int64{2}, maxDeliveries, maxBytes)
			if len(begun) != 1 || len(begun[0].rows) != 1 {
				r.Error("the second row is not claimed alone")
			}
			return err
		}))
	})
}
