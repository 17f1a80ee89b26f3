//go:build long

package olddata

import (
	"archive/zip"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
)

// TestBackupOfEveryRelease restores a backup that the release itself has made, and finishes the work in it.
func TestBackupOfEveryRelease(t *testing.T) {
	dose.FullOnly(t, "it runs two clusters for each release")
	all, err := releases.List()
	check(t, err)
	identity, err := os.ReadFile("../../backup/testdata/encrypted-identity.txt") // for [ArchiveKey]
	check(t, err)
	for _, r := range all[1:] { // release 0.0 has no backups
		t.Run(r.Name, func(t *testing.T) {
			file, dir := filepath.Join("testdata", r.Name+"-backup.zip"), t.TempDir()
			archive, err := zip.OpenReader(file)
			check(t, err)
			defer archive.Close()
			check(t, os.CopyFS(dir, archive))
			place, err := backup.WithIdentities(backup.Dir(filepath.Join(dir, BackupDir)), string(identity))
			check(t, err)
			synctest.Test(t, func(t *testing.T) {
				_, facts := unpack(t, file)
				c := &oldCluster{&testCluster{t: t, disk: vfs.NewMem(), shop: &Shop{Name: "new", Packed: make(chan struct{})}}, facts, r.FormatLevel}
				defer c.stop()
				time.Sleep(time.Until(facts.Killed.Add(Delay / 4))) // simulated; the stored timers are not due yet
				to := cluster.RestoreConfig{Name: Nodes[0], Resume: true, DataDir: "/" + Nodes[0], FS: c.disk, Logger: slog.New(slog.DiscardHandler)}
				_, restored, err := backup.Restore(c.ctx(), place, "", to, nil)
				check(t, err)
				c.facts.Cluster = restored.Cluster
				c.startAt(time.Now())
				c.finishAll()
			})
		})
	}
}
