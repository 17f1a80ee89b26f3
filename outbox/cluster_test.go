//go:build long

package outbox

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// These tests are about what operators do to a cluster while rows wait.

// dialNoRoute returns a client that gets the answer of a proxy without a route to each delivery.
func dialNoRoute(t *testing.T, address string) *client.Client {
	c, err := client.Dial([]string{address}, client.WithInterceptor(func(next client.Handler) client.Handler {
		return func(ctx context.Context, call *client.Call) error {
			if call.Operation == "deliver" {
				return client.ErrNotSupported
			}
			return next(ctx, call)
		}
	}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// Each message is written twice. The last event is refused at first.
func TestMessageIDs(t *testing.T) {
	r, ctx := newRig(t, SQLite), t.Context()
	add := func(p client.Prepared, err error) { r.must(errors.Join(err, r.box.Add(ctx, r.alone(), p))) }
	for range 2 {
		add(client.PrepareRunAndRaise(ctx, r.c.WithMessageID("1"), sentence, ">", word, "a", client.WithID("s")))
		add(client.PrepareRaise(ctx, r.c.WithMessageID("2"), "s", word, "b"))
		add(client.PrepareSignal(ctx, r.c.WithMessageID("3"), journal.Key("a"), note, 1))
		add(client.PrepareRaise(ctx, r.c.WithMessageID("4"), "later", word, "c"))
	}
	r.relay()
	r.drained()
	_, err := client.Run(ctx, r.c, sentence, ">", client.WithID("later"))
	r.must(err)
	for _, row := range r.refused("no such instance", "no such instance") {
		r.must(r.box.Retry(ctx, row.ID))
	}
	r.drained()
	r.refused()
	for id, want := range map[history.InstanceID]string{"s": ">ab.", "later": ">c."} {
		r.must(client.Raise(ctx, r.c, id, word, "."))
		if out, err := client.Attach(r.c, sentence, id).Result(ctx); err != nil || out != want {
			t.Errorf("%s: %q, %v", id, out, err)
		}
	}
	if got := r.noted("a"); !slices.Equal(got, []int{1}) {
		t.Errorf("the entity has %v", got)
	}
}

// A refusal does not make a row new, because an earlier attempt may have succeeded.
func TestWaitingRowGetsTooOld(t *testing.T) {
	node := startNode(t, cluster.Config{})
	r := newDatabase(t, SQLite).rig(t, dialNoRoute(t, node.APIAddr()))
	r.must(Signal(t.Context(), r.box, r.alone(), journal.Key("a"), note, 1))
	for _, ago := range []time.Duration{2 * history.ReceiptAge, time.Hour} {
		r.after(-ago)
		r.tryDue()
	}
	r.after(0)
	r.box.client = node.Client()
	r.relay()
	r.drained()
	r.refused("too old")
}

// The relay is killed before it deletes its rows. One was delivered before the backup, and one after it.
func TestRestoredClusterKnowsReceipts(t *testing.T) {
	ctx, store, dir := t.Context(), backup.Dir(t.TempDir()), filepath.Join(t.TempDir(), "restored")
	r := newDatabase(t, SQLite).rig(t, startNode(t, cluster.Config{}).Client())
	r.after(-time.Hour)
	r.commit(func(tx *sql.Tx) error {
		return errors.Join(Signal(ctx, r.box, tx, journal.Key("before"), note, 1), Signal(ctx, r.box, tx, journal.Key("after"), note, 1))
	})
	r.sendAndDie(1)
	made, err := backup.Create(ctx, r.c, store, backup.Options{Plain: true})
	r.must(err)
	r.sendAndDie(2)
	_, _, err = backup.Restore(ctx, store, made.ID, cluster.RestoreConfig{Name: "n1", Resume: true, DataDir: dir, Logger: r.box.log}, nil)
	r.must(err)

	r.c = startNode(t, cluster.Config{DataDir: dir}).Client()
	r.box.client = r.c
	r.after(0)
	r.relay()
	r.drained()
	r.refused()
	for _, key := range []string{"before", "after"} {
		if got := r.noted(key); !slices.Equal(got, []int{1}) {
			t.Errorf("%s the backup: %v", key, got)
		}
	}
}

func TestDeletedTaskHubKeepsReceipts(t *testing.T) {
	dose.FullOnly(t, "the deletion of a task hub takes seconds")
	r, ctx := newRig(t, SQLite), t.Context()
	r.c = r.c.InTaskHub("gone")
	r.box.client = r.c
	r.after(-time.Hour)
	start := func(id history.InstanceID) {
		_, err := Run(ctx, r.box, r.alone(), waiter, "", client.WithID(id))
		r.must(err)
	}
	start("delivered")
	r.sendAndDie(1)
	r.must(r.c.DeleteTaskHub(ctx, "gone"))
	start("new") // it waits until the deletion has ended
	for {
		_, err := r.c.Status(ctx, "delivered")
		if errors.Is(err, client.ErrNotFound) {
			break
		}
		r.must(err)
		time.Sleep(5 * time.Millisecond) // a purge cannot be awaited
	}
	r.after(0)
	r.relay()
	r.drained()
	r.refused()
	if _, err := r.c.Status(ctx, "delivered"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("the deleted instance is back: %v", err)
	}
	_, err := r.c.Status(ctx, "new")
	r.must(err)
}
