package raftlog

import (
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// readFromDisk returns how many bytes the process reads from a disk during a call, and not from the page cache.
func readFromDisk(t *testing.T, call func() error) int {
	t.Helper()
	var before, after unix.Rusage
	if err := errors.Join(unix.Getrusage(unix.RUSAGE_SELF, &before), call(), unix.Getrusage(unix.RUSAGE_SELF, &after)); err != nil {
		t.Fatal(err)
	}
	return int(after.Inblock-before.Inblock) * 512
}

// The page cache has all that was just written, and would hide damage on the disk.
func TestScrubReadsTheDisk(t *testing.T) {
	dir, data := t.TempDir(), make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	probe := func() error {
		f, err := os.Create(filepath.Join(dir, "probe"))
		if err != nil {
			return err
		}
		_, written := f.WriteAt(data, 0)
		dropped := errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
		_, read := io.Copy(io.Discard, f)
		return errors.Join(written, dropped, read, f.Close())
	}
	if readFromDisk(t, probe) < len(data) {
		t.Skip("the temporary directory is on no disk whose reads are counted")
	}
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, func(cfg *Config) { cfg.FS, cfg.Dir, cfg.EntryFilesFrom = vfs.Default, filepath.Join(dir, "data"), 1000 }, "a")
		c.bootstrap(1)
		h := c.put(1, "key", string(data)).host
		if err := h.state.Flush(); err != nil {
			t.Fatal(err)
		}
		for pass := range 2 {
			if read := readFromDisk(t, func() error { return h.Scrub(t.Context()) }); read < 2*len(data) {
				t.Errorf("pass %d read %d bytes from the disk; a table and an entry have %d each", pass, read, len(data))
			}
		}
	})
}
