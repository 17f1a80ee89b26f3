//go:build long

package outbox

import (
	"context"
	"errors"
	"math"
	"net"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/clusterid"
)

// site is one address, behind which a restore replaces the cluster.
type site struct {
	rig
	node  atomic.Pointer[embedded.Node]
	store backup.Store
}

func newSite(t *testing.T, dialect Dialect) *site {
	d, s := newDatabase(t, dialect), &site{store: backup.Dir(t.TempDir())}
	s.node.Store(startNode(t, cluster.Config{}))
	c, err := client.Dial([]string{"127.0.0.1:1"}, client.WithDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", s.node.Load().APIAddr())
	}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	s.rig = d.rig(t, c)
	return s
}

func (s *site) backUp() {
	s.Helper()
	_, err := backup.Create(s.Context(), s.c, s.store, backup.Options{Plain: true})
	s.must(err)
}

// restore loses the cluster, and restores its backup.
func (s *site) restore(opts ...reprise.RegistryOption) {
	s.Helper()
	dir := filepath.Join(s.TempDir(), "restored")
	_, _, err := backup.Restore(s.Context(), s.store, "", cluster.RestoreConfig{Name: "n1", DataDir: dir, Logger: s.box.log}, nil)
	s.must(err)
	node := startNode(s.T, cluster.Config{DataDir: dir}, opts...)
	if d, err := node.Client().Cluster(s.Context()); err != nil || !d.Paused {
		s.Errorf("the restored cluster is not paused: %v", err)
	}
	s.must(node.Client().ResumeCluster(s.Context()))
	s.must(s.node.Swap(node).Stop(s.Context()))
}

func (s *site) note(n int) {
	s.Helper()
	s.must(Signal(s.Context(), s.box, s.alone(), journal.Key("a"), note, n))
}

// The relay runs on, and gets new rows before it can know of the restore. Then the same backup is restored once more.
func TestRestoreLosesNoDeliveredRow(t *testing.T) {
	onDialects(t, func(t *testing.T, dialect Dialect) {
		s, ctx := newSite(t, dialect), t.Context()
		s.relay()
		s.note(1)
		s.drained()
		s.backUp()
		s.note(2)
		id, err := Run(ctx, s.box, s.alone(), sentence, ">")
		s.must(errors.Join(err, Raise(ctx, s.box, s.alone(), id, word, "a")))
		s.drained()

		want := []int{1, 2}
		for _, n := range []int{3, 4} {
			s.restore()
			s.note(n)
			if n == 3 {
				s.must(Raise(ctx, s.box, s.alone(), id, word, "."))
			}
			s.drained()
			s.refused()
			if want = append(want, n); !slices.Equal(s.noted("a"), want) {
				t.Errorf("the entity has %v, want %v", s.noted("a"), want)
			}
			if out, err := client.Attach(s.c, sentence, id).Result(ctx); err != nil || out != ">a." {
				t.Errorf("the run that began after the backup: %q, %v", out, err)
			}
		}
	})
}

// The writer has no key, and the code has begun to encrypt. Only a row that no cluster has accepted is refused for that.
func TestRestoreKeepsPlainRowsThatWereAccepted(t *testing.T) {
	onDialects(t, func(t *testing.T, dialect Dialect) {
		s, ctx := newSite(t, dialect), t.Context()
		codec, err := encryption.FromText("encrypt AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=")
		s.must(err)
		start := func(id history.InstanceID) {
			_, err := Run(ctx, s.box, s.alone(), echo, "plain", client.WithID(id))
			s.must(err)
			s.drained()
		}
		s.relay()
		start("in the backup")
		s.backUp()
		start("after it")
		s.restore(reprise.WithCodec(codec))
		start("new")
		if row := s.refused("--accept-plain")[0]; row.Instance != "new" {
			t.Errorf("refused: %+v", row)
		}
		_, err = s.c.Wait(ctx, "after it")
		s.must(err)
	})
}

// The service may have acted on the refusal, for example with a refund. So only a person lets the row take effect.
func TestRefusalOutlastsARestore(t *testing.T) {
	onDialects(t, func(t *testing.T, dialect Dialect) {
		s, ctx := newSite(t, dialect), t.Context()
		s.relay()
		s.backUp()
		id, err := Run(ctx, s.box, s.alone(), sentence, ">")
		s.must(err)
		s.drained()
		s.must(s.c.Terminate(ctx, id, nil))
		_, err = s.c.Wait(ctx, id)
		s.must(errors.Join(err, Raise(ctx, s.box, s.alone(), id, word, "refused")))
		s.drained()

		s.restore()
		s.must(Raise(ctx, s.box, s.alone(), id, word, "new "))
		s.drained()
		s.must(s.box.Retry(ctx, s.refused("ended")[0].ID))
		s.must(Raise(ctx, s.box, s.alone(), id, word, "."))
		if out, err := client.Attach(s.c, sentence, id).Result(ctx); err != nil || out != ">new refused." {
			t.Errorf("the run that the restore has revived: %q, %v", out, err)
		}
	})
}

// A cluster that is not from a backup of the old one has no receipts, so each request would take effect a second time.
func TestUnrelatedClusterGetsNoDeliveredRow(t *testing.T) {
	onDialects(t, func(t *testing.T, dialect Dialect) {
		s := newSite(t, dialect)
		s.relay()
		s.backUp()
		s.note(1)
		s.drained()
		s.must(s.node.Swap(startNode(t, cluster.Config{})).Stop(t.Context()))
		s.note(2)
		s.drained()
		if got := s.noted("a"); !slices.Equal(got, []int{2}) {
			t.Errorf("the new cluster has %v", got)
		}
		s.restore()
		s.note(3)
		s.drained()
		if got := s.noted("a"); !slices.Equal(got, []int{1, 3}) {
			t.Errorf("the restored cluster has %v", got)
		}
	})
}

// kept returns how many delivered rows the table has.
func (r rig) kept() (n int) {
	r.Helper()
	r.must(r.box.db.QueryRowContext(r.Context(), r.box.sql(`SELECT COUNT(*) FROM {rows} WHERE refused > 1`)).Scan(&n))
	return n
}

// A relay starts after the restore. Three clusters share a group, and the old rows fill more than a page.
func TestNewRelayFindsTheRowsOfAnotherCluster(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx := r.Context()
		id, err := r.c.ClusterID(ctx)
		r.must(err)
		lost := clusterid.Restored(id)
		for _, t := range []taker{{groupOf(id), clusterid.New()}, {groupOf(id), lost}, {firstGroup, lost}, {math.MaxInt16, lost}} {
			_, err := r.box.exec(ctx, `WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < $1)
				INSERT INTO {rows} (receipt, created, operation, task_hub, instance, name, message, sent, attempts, refused, reason)
				SELECT 'r', 1, 'start', 'default', 'a', 'echo', $2, 1, 1, $3, $4 FROM n`, changedAtOnce, []byte("x"), t.group, t.cluster)
			r.must(err)
		}
		r.must(errors.Join(r.box.follow(ctx), r.box.forgetKept(ctx)))
		rows, err := r.box.Waiting(ctx, 0, 10*changedAtOnce)
		if err != nil || len(rows) != 3*(changedAtOnce+1) || r.kept() != 0 {
			r.Errorf("%d rows wait, and %d are kept: %v", len(rows), r.kept(), err)
		}
	})
}

func TestDeliveredRowsGoAfterSixDays(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx := r.Context()
		r.must(Signal(ctx, r.box, r.alone(), journal.Key("a"), note, 1))
		r.tryDue()
		if err := r.box.Discard(ctx, 1); !errors.Is(err, ErrNoRow) {
			r.Errorf("discard a delivered row: %v", err)
		}
		keptAfter := func(d time.Duration, want int) {
			r.Helper()
			r.after(d)
			if r.box.maintainOnce(ctx); r.kept() != want {
				r.Errorf("after %v, %d rows are kept", d, r.kept())
			}
		}
		keptAfter(6*24*time.Hour-time.Hour, 1)

		// The cluster may be lost, and its restore needs the row.
		closed, err := client.Dial([]string{"127.0.0.1:1"}, client.WithDialer(func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }))
		r.must(err)
		closed.Close()
		r.box.client = closed
		keptAfter(30*24*time.Hour, 1)

		r.box.client = r.c
		keptAfter(6*24*time.Hour+time.Hour, 0)
	})
}

func TestDeliveredRowsGoWhenTheOptionSays(t *testing.T) {
	r, ctx := newRig(t, SQLite), t.Context()
	for _, bad := range []time.Duration{-time.Second, 7 * 24 * time.Hour} {
		if _, err := New(r.box.db, SQLite, r.c, WithKeepDelivered(bad)); err == nil {
			t.Errorf("%v is accepted", bad)
		}
	}
	WithKeepDelivered(time.Hour)(r.box)
	r.must(Signal(ctx, r.box, r.alone(), journal.Key("a"), note, 1))
	r.tryDue()
	for i, d := range []time.Duration{59 * time.Minute, 61 * time.Minute} {
		r.after(d)
		if r.box.maintainOnce(ctx); r.kept() != 1-i {
			t.Errorf("after %v, %d rows are kept", d, r.kept())
		}
	}
}
