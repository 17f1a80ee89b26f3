package raftlog

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// slowDisk delays every fsync.
type slowDisk struct {
	vfs.FS
	fsync *atomic.Int64 // time.Duration
}

func (d *slowDisk) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return f, err
	}
	return slowFile{f, d}, nil
}

func (d *slowDisk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.wrap(d.FS.Create(name, c))
}

func (d *slowDisk) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return d.wrap(d.FS.OpenReadWrite(name, c, opts...))
}

func (d *slowDisk) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.wrap(d.FS.ReuseForWrite(from, to, c))
}

type slowFile struct {
	vfs.File
	disk *slowDisk
}

func (f slowFile) pause() { time.Sleep(time.Duration(f.disk.fsync.Load())) }

func (f slowFile) Sync() error     { f.pause(); return f.File.Sync() }
func (f slowFile) SyncData() error { f.pause(); return f.File.SyncData() }
func (f slowFile) SyncTo(length int64) (bool, error) {
	f.pause()
	return f.File.SyncTo(length)
}

// TestElectionOnSlowDisks: elections take longer than the configured timeout. All groups must
// get a leader anyway, and keep it.
func TestElectionOnSlowDisks(t *testing.T) {
	dose.FullOnly(t, "simulates 13 groups for minutes")
	for _, fsync := range []time.Duration{50 * time.Millisecond, 100 * time.Millisecond, 200 * time.Millisecond} {
		t.Run(fsync.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTestCluster(t, nil)
				var slow atomic.Int64
				for _, id := range []nodeID{"a", "b", "c"} {
					disk := vfs.NewCrashableMem()
					n := &testNode{c: c, id: id, disk: disk, fs: &slowDisk{disk, &slow}}
					c.nodes[id], c.order = n, append(c.order, id)
					n.open()
				}
				groups := []GroupID{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13}
				c.bootstrap(groups...)
				slow.Store(int64(fsync))
				began := time.Now()
				for _, g := range groups {
					c.put(g, "k", "v")
				}
				t.Logf("all groups took a write after %v", time.Since(began))
				time.Sleep(time.Minute) // longer than settled, so the timeouts are as configured again
				began = time.Now()
				for _, g := range groups {
					c.put(g, "k", "w")
				}
				if took := time.Since(began); took > time.Duration(len(groups))*10*fsync {
					t.Errorf("a minute later a write to each took %v", took)
				}
				slow.Store(0)
			})
		})
	}
}

// TestElectionAfterACut: replicas that were cut off for a long time must elect a leader soon
// after they are connected again.
func TestElectionAfterACut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a", "b", "c")
		c.bootstrap(1)
		c.put(1, "k", "1")
		for range dose.Of(2, 5) {
			c.net.Isolate(c.order, c.order)
			time.Sleep(5 * time.Minute) // enough for the longest election timeout
			c.net.Heal()
			began := time.Now()
			c.put(1, "k", "2")
			if took := time.Since(began); took > 4*time.Second {
				t.Errorf("there was no leader for %v after the network was whole again", took)
			}
		}
	})
}
