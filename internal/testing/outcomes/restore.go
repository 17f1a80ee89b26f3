//go:build long

package outcomes

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/roster"
)

// loseAndRestore takes a backup while the programs begin. When they have sent everything, the cluster loses all its
// disks, and the operator restores that backup.
func (r *trial) loseAndRestore() {
	defer close(r.restored)
	time.Sleep(programsPerCase * stagger / 2)
	store := backup.Dir(r.t.TempDir())
	report, err := backup.Create(r.ctx, r.client, store, backup.Options{Plain: true})
	for end := time.Now().Add(patience); err != nil && time.Now().Before(end) && pause(r.ctx, lag); { // nodes die
		report, err = backup.Create(r.ctx, r.client, store, backup.Options{Plain: true})
	}
	r.beforeRestore.Wait()
	if err == nil {
		err = r.replaceCluster(func(to cluster.RestoreConfig) error {
			_, _, err := backup.Restore(context.Background(), store, report.Backup.ID, to, nil)
			if err == nil && r.box != nil {
				r.refused, err = r.box.Refused(r.ctx, 0, math.MaxInt32)
			}
			return err
		})
	}
	if err != nil {
		r.t.Errorf("backup and restore: %v", err)
	}
}

// replaceCluster ends all hosts, and starts them with empty disks. restore fills that of the first node.
func (w *world) replaceCluster(restore func(cluster.RestoreConfig) error) error {
	w.planned <- struct{}{}
	defer func() { <-w.planned }()
	for w.troublesSince(time.Now().Add(-lag)) != nil { // a host that has crashed comes back by itself
		time.Sleep(lag)
	}
	for _, h := range slices.Concat(w.workers, w.nodes) {
		w.kill(w.processOf(h))
		defer w.troubled(Blackout, h)()
	}
	time.Sleep(downtime)
	w.roster = roster.New()
	for _, h := range w.nodes {
		h.disk = vfs.NewCrashableMem()
	}
	first := w.nodes[0]
	if err := restore(cluster.RestoreConfig{Name: first.name, Resume: true, DataDir: dataDir, FS: first.disk, Logger: w.log}); err != nil {
		return err
	}
	w.startAll()
	return nil
}
