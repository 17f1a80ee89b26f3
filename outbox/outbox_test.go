//go:build long

package outbox

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestOnlyCommitsTakeEffect(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx, undo := r.Context(), errors.New("undo")
		r.relay()
		write := func(tx *sql.Tx, id history.InstanceID, n int) error {
			_, err := Run(ctx, r.box, tx, waiter, "", client.WithID(id))
			return errors.Join(err, Raise(ctx, r.box, tx, id, word, "hello"), Signal(ctx, r.box, tx, journal.Key("a"), note, n))
		}
		if err := r.box.inTransaction(ctx, nil, func(tx *sql.Tx) error { r.must(write(tx, "undone", 1)); return undo }); err != undo {
			r.Fatal(err)
		}
		r.commit(func(tx *sql.Tx) error { return write(tx, "it's $1", 2) })
		r.drained()
		if out, err := client.Attach(r.c, waiter, "it's $1").Result(ctx); err != nil || out != "hello" {
			r.Errorf("the committed start gives %q, %v", out, err)
		}
		if _, err := r.c.Status(ctx, "undone"); !errors.Is(err, client.ErrNotFound) {
			r.Errorf("the start that was rolled back: %v", err)
		}
		if got := r.noted("a"); !slices.Equal(got, []int{2}) {
			r.Errorf("the entity has %v", got)
		}
	})
}

func TestRunAndRaise(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx, queue := r.Context(), client.InQueue(reprise.NewQueue("runs", reprise.PerKey(1)), "acme")
		say := func(text string) {
			_, err := RunAndRaise(ctx, r.box, r.alone(), sentence, ">", word, text, client.WithID("s"), queue)
			r.must(err)
		}
		r.after(-time.Hour)
		say("a")
		say("b")
		say(".")
		if name, key := r.sendAndDie(1).request.Queue(); name != "runs" || key != "acme" {
			r.Errorf("the queue is %q, and the key %q", name, key)
		}
		r.claim(2)
		_, err := r.box.exec(ctx, `UPDATE {rows} SET refused = 1 WHERE id = 2`) // as a relay of release 0.4 does
		r.after(0)
		r.must(errors.Join(err, r.box.takeBack(ctx)))
		r.tryDue()
		if out, err := client.Attach(r.c, sentence, "s").Result(ctx); err != nil || out != ">ab." {
			r.Errorf("the result is %q, %v", out, err)
		}
		say("late")
		r.tryDue()
		r.must(r.box.takeBack(ctx))
		r.refused("already exists")
	})
}

func TestRowsOutlastARollback(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx := r.Context()
		_, err := RunAndRaise(ctx, r.box, r.alone(), sentence, ">", word, "a", client.WithID("s"))
		r.must(errors.Join(err, Raise(ctx, r.box, r.alone(), "s", word, "."), Raise(ctx, r.box, r.alone(), "nobody", word, ".")))
		// A relay of release 0.4 refuses the first row unsent. The others find no run.
		r.after(-history.ReceiptAge - time.Hour)
		_, err = r.box.exec(ctx, `UPDATE {rows} SET attempts = 1, sent = $1, due = $1 WHERE id = 1`, r.box.now().UnixMilli())
		r.must(err)
		r.after(-time.Hour)
		for id := int64(2); id <= 3; id++ {
			if c := r.claim(id); !errors.Is(r.c.Deliver(ctx, c.request, c.receipt), client.ErrNotFound) {
				r.Fatalf("row %d was not refused", id)
			}
		}
		_, err = r.box.exec(ctx, `UPDATE {rows} SET refused = 1, reason = 'by 0.4'`)
		r.must(err)
		r.after(0)
		r.must(r.box.maintain(ctx))
		r.relay()
		r.drained()
		r.refused("by 0.4")
		if out, err := client.Attach(r.c, sentence, "s").Result(ctx); err != nil || out != ">a." {
			r.Errorf("the result is %q, %v", out, err)
		}
	})
}

func TestSeveralRelaysKeepTheOrder(t *testing.T) {
	onDatabases(t, func(r rig) {
		keys, want := []string{"a", "b", "c"}, []int{}
		for range 3 {
			r.relay()
		}
		for n := 1; n <= rowsInTurn+6; n++ {
			want = append(want, n)
			for _, key := range keys {
				r.commit(func(tx *sql.Tx) error { return Signal(r.Context(), r.box, tx, journal.Key(key), note, n) })
			}
			if n == 20 {
				r.node.Crash()
			}
		}
		r.drained()
		for _, key := range keys {
			if got := r.noted(key); !slices.Equal(got, want) {
				r.Errorf("%s has %v", key, got)
			}
		}
	})
}

func TestRelayDiesAfterDelivery(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx := r.Context()
		r.after(-5 * time.Hour)
		r.commit(func(tx *sql.Tx) error {
			_, err := Run(ctx, r.box, tx, echo, "x", client.WithID("once"))
			return errors.Join(err, Signal(ctx, r.box, tx, journal.Key("a"), note, 1), Signal(ctx, r.box, tx, journal.Key("a"), note, 2))
		})
		r.sendAndDie(1)
		late := r.sendAndDie(2)
		h := client.Attach(r.c, echo, "once")
		_, err := h.Result(ctx)
		r.must(err)
		_, err = h.Purge(ctx)
		r.must(err)
		r.node.Crash()

		r.after(0)
		r.relay()
		r.drained()
		r.must(r.c.Deliver(ctx, late.request, late.receipt))
		if _, err := h.Status(ctx); !errors.Is(err, client.ErrNotFound) {
			r.Errorf("the purged instance is back: %v", err)
		}
		if got := r.noted("a"); !slices.Equal(got, []int{1, 2}) {
			r.Errorf("the entity has %v", got)
		}
		if rows, err := r.box.Refused(ctx, 0, 10); err != nil || len(rows) > 0 {
			r.Errorf("refused: %+v, %v", rows, err)
		}
	})
}

func TestRefusedRowsStayAndBlockNothing(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx := r.Context()
		r.after(-history.ReceiptAge - time.Hour)
		r.commit(func(tx *sql.Tx) error {
			early := Raise(ctx, r.box, tx, "w", word, "early")
			_, err := Run(ctx, r.box, tx, waiter, "", client.WithID("w"))
			return errors.Join(early, err, Signal(ctx, r.box, tx, journal.Key("a"), note, 1), Signal(ctx, r.box, tx, journal.Key("a"), note, 2))
		})
		r.claim(3) // only this row is first sent so long ago
		r.after(0)
		r.relay()
		r.drained()
		rows, err := r.box.Refused(ctx, 0, 10)
		r.must(err)
		if len(rows) != 2 || !strings.Contains(rows[0].Reason, "no such instance") || !strings.Contains(rows[1].Reason, "too old") {
			r.Fatalf("refused: %+v", rows)
		}
		r.must(r.box.Retry(ctx, rows[0].ID))
		r.must(r.box.Discard(ctx, rows[1].ID))
		if err := r.box.Retry(ctx, rows[1].ID); !errors.Is(err, ErrNoRow) {
			r.Errorf("retry of a discarded row: %v", err)
		}
		r.drained()
		if rows, err := r.box.Refused(ctx, 0, 10); err != nil || len(rows) > 0 {
			r.Fatalf("refused: %+v, %v", rows, err)
		}
		if out, err := client.Attach(r.c, waiter, "w").Result(ctx); err != nil || out != "early" {
			r.Errorf("after the retry: %q, %v", out, err)
		}
		if got := r.noted("a"); !slices.Equal(got, []int{2}) {
			r.Errorf("the entity has %v", got)
		}
	})
}

func TestFailedAttemptHoldsLaterRowsBack(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx := r.Context()
		r.commit(func(tx *sql.Tx) error {
			return errors.Join(Signal(ctx, r.box, tx, journal.Key("a"), note, 1), Signal(ctx, r.box, tx, journal.Key("a"), note, 2))
		})
		r.intercept(func(context.Context, *client.Call) error { return client.ErrNoSpace })
		for range 2 {
			r.tryDue()
		}
		rows, err := r.box.Waiting(ctx, 0, 10)
		if err != nil || len(rows) != 2 || rows[0].Reason != client.ErrNoSpace.Error() || rows[1].Attempts != 0 {
			r.Fatalf("waiting: %+v, %v", rows, err)
		}
		r.box.client = r.c
		r.relay()
		r.drained()
		if got := r.noted("a"); !slices.Equal(got, []int{1, 2}) {
			r.Errorf("the entity has %v", got)
		}
	})
}

// The row with the lower ID commits later, in a transaction of pgx.
func TestCommitsOutOfOrder(t *testing.T) {
	r := newRig(t, PostgreSQL)
	ctx := t.Context()
	r.relay()
	conn, err := pgx.Connect(ctx, os.Getenv(postgresVariable))
	r.must(err)
	defer conn.Close(ctx)
	slow, err := conn.Begin(ctx)
	r.must(err)
	r.must(Signal(ctx, r.box, TxFunc(func(ctx context.Context, query string, args ...any) error {
		_, err := slow.Exec(ctx, query, args...)
		return err
	}), journal.Key("a"), note, 1))
	r.must(r.box.CreateTables(ctx)) // it must not wait for the open transaction
	r.commit(func(tx *sql.Tx) error { return Signal(ctx, r.box, tx, journal.Key("a"), note, 2) })
	r.drained()
	r.must(slow.Commit(ctx))
	r.drained()
	if got := r.noted("a"); !slices.Equal(got, []int{2, 1}) {
		t.Errorf("the entity has %v", got)
	}
}

func TestRowsAreEncrypted(t *testing.T) {
	codec, err := encryption.FromText("encrypt AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=")
	if err != nil {
		t.Fatal(err)
	}
	r, ctx := newRig(t, SQLite, reprise.WithCodec(codec)), t.Context()
	id, err := Run(ctx, r.box, r.alone(), echo, "a secret")
	r.must(err)
	var message []byte
	r.must(r.box.db.QueryRowContext(ctx, r.box.sql(`SELECT message FROM {rows}`)).Scan(&message))
	if bytes.Contains(message, []byte("a secret")) {
		t.Errorf("the row has %q", message)
	}
	r.relay()
	r.drained()
	if out, err := client.Attach(r.c, echo, id).Result(ctx); err != nil || out != "a secret" {
		t.Errorf("the result is %q, %v", out, err)
	}
}

func TestBadInput(t *testing.T) {
	r, ctx := newRig(t, SQLite), t.Context()
	_, badID := Run(ctx, r.box, r.alone(), echo, "", client.WithID("@a"))
	for i, err := range []error{badID, Raise(ctx, r.box, r.alone(), "", word, ""), r.box.Add(ctx, r.alone(), client.Prepared{})} {
		if !errors.Is(err, client.ErrInvalid) {
			t.Errorf("request %d: %v", i, err)
		}
	}
	if _, err := New(r.box.db, SQLite, r.c, WithTable(`a"b`)); err == nil {
		t.Error("a table name with a quote is accepted")
	}
	if _, err := Once(ctx, r.box, "s", func(*sql.Tx) (int, error) { return 1, nil }); err == nil {
		t.Error("Once works outside of an activity")
	}
}

func TestOnce(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx, undo := r.Context(), errors.New("undo")
		var calls atomic.Int64
		change := func(step string, failure error) (string, error) { // in an attempt of its own
			ctx := reprise.ContextWithAttempt(ctx, reprise.AttemptInfo{Key: "k"})
			return Once(ctx, r.box, step, func(tx *sql.Tx) (string, error) {
				if err := Signal(ctx, r.box, tx, journal.Key("a"), note, 1); err != nil {
					return "", err
				}
				return fmt.Sprint("call ", calls.Add(1)), failure
			})
		}
		if _, err := change("first", undo); err != undo {
			r.Fatal(err)
		}
		var attempts sync.WaitGroup
		for range 6 {
			attempts.Go(func() {
				if got, err := change("first", nil); err != nil || got != "call 2" {
					r.Errorf("an attempt gets %q, %v", got, err)
				}
			})
		}
		attempts.Wait()
		if got, err := change("second", nil); err != nil || got != "call 3" {
			r.Errorf("another step gets %q, %v", got, err)
		}
		if rows, err := r.box.Waiting(ctx, 0, 10); err != nil || len(rows) != 2 {
			r.Errorf("the changes are %+v, %v", rows, err)
		}
		if n, err := r.box.ForgetResults(ctx, time.Now().Add(time.Hour)); err != nil || n != 2 {
			r.Errorf("forgot %d results, %v", n, err)
		}
	})
}

// An activity fails after its change is committed. Its next attempt changes nothing, but another activity does.
func TestOnceInActivities(t *testing.T) {
	onDialects(t, func(t *testing.T, dialect Dialect) {
		d, registry := newDatabase(t, dialect), newRegistry()
		change := reprise.NewActivity[reprise.None, int64]("change", reprise.Retry(3, time.Millisecond))
		twice := reprise.NewOrchestrator[reprise.None, []int64]("twice")
		var box atomic.Pointer[Outbox]
		var changes atomic.Int64
		reprise.Bind(registry, change, func(ctx context.Context, _ reprise.None) (int64, error) {
			n, err := Once(ctx, box.Load(), "count", func(*sql.Tx) (int64, error) { return changes.Add(1), nil })
			if err == nil && reprise.Attempt(ctx).Number == 1 {
				err = errors.New("lost after the commit")
			}
			return n, err
		})
		reprise.Bind(registry, twice, func(o *reprise.Orchestration, in reprise.None) ([]int64, error) {
			first, err := change.Call(o, in)
			if err != nil {
				return nil, err
			}
			second, err := change.Call(o, in)
			return []int64{first, second}, err
		})
		r := d.rig(t, reprisetest.Start(t, registry).Client())
		box.Store(r.box)
		// The second run has the same ID, and its activities have the same positions.
		for _, want := range [][]int64{{1, 2}, {3, 4}} {
			got, err := client.Execute(t.Context(), r.c, twice, reprise.None{}, client.WithID("same"))
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("the results are %v, %v; want %v", got, err, want)
			}
			_, err = r.c.Purge(t.Context(), "same")
			r.must(err)
		}
	})
}
