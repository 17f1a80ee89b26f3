//go:build long

package olddata

import (
	"context"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"

	"filippo.io/age"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
)

// TestOtherPartitionsForEveryRelease backs up the data of each release before the upgrade is finished,
// restores it into other partitions, and finishes the work there. One client lives through the change.
func TestOtherPartitionsForEveryRelease(t *testing.T) {
	dose.FullOnly(t, "it runs three clusters for each release")
	all, err := releases.List()
	check(t, err)
	//lint:ignore SA1019 most users have keys of this kind
	key, err := age.GenerateX25519Identity()
	check(t, err)
	for i, r := range all {
		t.Run(r.Name, func(t *testing.T) {
			place := backup.Dir(t.TempDir())
			synctest.Test(t, func(t *testing.T) {
				disk, facts := unpack(t, filepath.Join("testdata", r.Name+".zip"))
				c := &oldCluster{&testCluster{t: t, disk: disk, shop: &Shop{Name: "new", Packed: make(chan struct{})}}, facts, r.FormatLevel}
				defer c.stop()
				c.startAt(facts.Killed.Add(Delay / 4))
				var down sync.Mutex // is held while the nodes change
				lasting, err := client.Dial([]string{apiAddr(0)}, client.WithDialer(func(ctx context.Context, addr string) (net.Conn, error) {
					if !down.TryLock() {
						return nil, net.ErrClosed
					}
					defer down.Unlock()
					return c.dial(ctx, addr)
				}))
				check(t, err)
				old, err := backup.Create(c.ctx(), lasting, place, backup.Options{EncryptTo: []string{key.Recipient().String()}})
				check(t, err)

				down.Lock()
				c.stop()
				c.disk = vfs.NewMem()
				to := cluster.RestoreConfig{Name: Nodes[0], Resume: true, DataDir: "/" + Nodes[0], FS: c.disk, Logger: slog.New(slog.DiscardHandler), Partitions: []int{7, 1, 12, 5}[i%4]}
				unlocked, err := backup.WithIdentities(place, key.String())
				check(t, err)
				_, _, err = backup.Restore(c.ctx(), unlocked, "", to, nil)
				check(t, err)
				c.startAt(facts.Killed.Add(Delay / 2))
				down.Unlock()
				check(t, c.Close())
				c.Client = lasting

				d, err := c.Cluster(c.ctx())
				if err != nil || len(d.Partitions)-1 != to.Partitions || old.Partitions == to.Partitions {
					t.Fatalf("%d partitions have become %d, want %d: %v", old.Partitions, len(d.Partitions)-1, to.Partitions, err)
				}
				c.facts.Cluster = d.ID
				c.finishAll()
			})
		})
	}
}
