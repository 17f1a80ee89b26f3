//go:build long

package outbox

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
)

// watch replaces the cluster by one that fails for the instance "stuck". The function returns what has arrived.
func (r rig) watch() (arrived func() []history.InstanceID) {
	var mu sync.Mutex
	var all []history.InstanceID
	c, err := client.Dial([]string{"127.0.0.1:1"}, client.WithInterceptor(func(next client.Handler) client.Handler {
		return func(ctx context.Context, call *client.Call) error {
			if call.Operation != "deliver" {
				return next(ctx, call)
			}
			if call.Instance == "stuck" {
				return client.ErrNoSpace
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, call.Instance)
			return nil
		}
	}))
	r.must(err)
	r.Cleanup(func() { c.Close() })
	r.box.client = c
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

func TestReservations(t *testing.T) {
	onDatabases(t, func(r rig) {
		r.watch()
		r.startIn("stuck", client.InQueueNamed("q", "k"))
		r.startIn("second", client.InQueueNamed("q", "k"))
		r.must(r.box.Add(r.Context(), r.alone(), client.Prepared{Operation: send, TaskHub: "default", Instance: "stuck", Message: []byte{0}}))
		now := time.Now()
		r.box.now = func() time.Time { return now }
		check := func(want int) {
			r.Helper()
			due, err := session{Outbox: r.box, ctx: r.Context()}.ids(`SELECT id FROM {rows} WHERE due <= $1 OR due > $2`, now.UnixMilli(), now.Add(time.Minute).UnixMilli())
			if err != nil || len(due) != want {
				r.Fatalf("for release 0.4, the rows %v are due, %v", due, err)
			}
		}
		r.tryDue()
		for range 12 {
			now = now.Add(reserveEvery)
			check(0)
			r.must(r.box.keepReserved(r.Context()))
		}
		now = now.Add(firstReserve)
		WithoutOldRelays()(r.box)
		r.must(r.box.keepReserved(r.Context()))
		check(3)
	})
}

func TestReservationsSkipTheBacklog(t *testing.T) {
	onDatabases(t, func(r rig) {
		r.startIn("first", client.InQueueNamed("q", "k"))
		r.raiseMany("backlog", 3)
		// A row that turns into a "send" shows whether it is still read. The first one is like a late commit.
		for id := 2; id <= 3; id++ {
			for range firstReserve / reserveEvery {
				r.must(r.box.keepReserved(r.Context()))
			}
			_, err := r.box.exec(r.Context(), `UPDATE {rows} SET operation = 'send' WHERE id = $1`, id)
			r.must(err)
		}
		r.after(time.Hour)
		r.must(r.box.keepReserved(r.Context()))
		renewed, err := session{Outbox: r.box, ctx: r.Context()}.ids(`SELECT id FROM {rows} WHERE due > $1 ORDER BY id`, r.box.now().UnixMilli())
		if err != nil || !slices.Equal(renewed, []int64{1, 2}) {
			r.Errorf("renewed %v, %v", renewed, err)
		}
	})
}

// One row is refused before the relay has passed it, and one afterwards.
func TestRetriedRowsStayReserved(t *testing.T) {
	onDatabases(t, func(r rig) {
		r.startIn("first", client.InQueueNamed("q", "k"))
		r.startIn("second", client.InQueueNamed("q", "k"))
		r.raiseMany("backlog", 1)
		for id := 1; id <= 2; id++ {
			_, err := r.box.exec(r.Context(), `UPDATE {rows} SET refused = 1, due = 0 WHERE id = $1`, id)
			r.must(err)
			for range 2 * firstReserve / reserveEvery {
				r.must(r.box.keepReserved(r.Context()))
			}
		}
		r.must(errors.Join(r.box.Retry(r.Context(), 1), r.box.Retry(r.Context(), 2)))
		r.after(time.Hour)
		r.must(r.box.keepReserved(r.Context()))
		renewed, err := session{Outbox: r.box, ctx: r.Context()}.ids(`SELECT id FROM {rows} WHERE due > $1 ORDER BY id`, r.box.now().UnixMilli())
		if err != nil || !slices.Equal(renewed, []int64{1, 2}) {
			r.Errorf("renewed %v, %v", renewed, err)
		}
	})
}

// buildOldRelay builds the test program of this package as it was in release 0.4; see [relayMain]. The
// other packages are today's, which saves minutes.
func buildOldRelay(t *testing.T) string {
	releases.NeedHistory(t)
	r, dir := rig{T: t}, t.TempDir()
	r.must(releases.Checkout(t.Context(), "bb41491b", dir, "outbox"))
	r.must(releases.FitImports(dir, ".."))
	files, err := filepath.Glob(filepath.Join(dir, "outbox", "*.go"))
	r.must(err)
	replace := map[string]string{}
	for _, file := range files {
		replace[filepath.Join("old", filepath.Base(file))] = file
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	r.must(errors.Join(err, os.WriteFile(filepath.Join(dir, "overlay"), overlay, 0o600)))
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", filepath.Join(dir, "overlay"), "-o", filepath.Join(dir, "relay"), "./old")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(dir, "relay")
}

func TestBesideAnOldRelay(t *testing.T) {
	dose.FullOnly(t, "builds a program")
	program := buildOldRelay(t)
	onDialects(t, func(t *testing.T, dialect Dialect) {
		if dialect == bounced {
			t.Skip("the old relay takes the default isolation, and so makes serializable transactions of the service fail")
		}
		d, node := newDatabase(t, dialect), startNode(t, cluster.Config{})
		r, ctx := d.rig(t, node.Client()), t.Context()
		r.dropIndex()
		config, err := json.Marshal(relayProcess{Database: d, Address: node.APIAddr(), Death: anyTime})
		old := exec.CommandContext(ctx, program)
		old.Env, old.Stderr = append(os.Environ(), relayVariable+"="+string(config)), t.Output()
		_, inErr := old.StdinPipe()
		r.must(errors.Join(err, inErr, old.Start()))
		t.Cleanup(func() { _ = old.Wait() }) // it says that the process was killed
		queue := client.InQueue(reprise.NewQueue("runs", reprise.PerKey(1)), "acme")

		r.after(-firstReserve) // alone, it takes the rows when their reservations have ended
		r.startIn("alone", queue)
		r.drained()
		r.end("alone")

		r.after(0)
		const starts = 20
		for n := range starts {
			r.startIn(history.InstanceID(fmt.Sprint(n)), queue)
		}
		r.relay()
		w := r.write()
		w.awaitProgress()
		w.check()
		var last time.Time
		for n := range starts {
			in, err := r.c.Status(ctx, history.InstanceID(fmt.Sprint(n)))
			if err != nil || in.Created.Before(last) {
				t.Errorf("start %d arrived at %v, and the one before it at %v; %v", n, in.Created, last, err)
			}
			last = in.Created
		}
	})
}
