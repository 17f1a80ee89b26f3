package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/raftlog/internal/entryfiles"
)

func withEntryFiles(cfg *Config) { cfg.EntryFilesFrom = 1000 }

// filed returns a value that makes its entry go to a file.
func filed(text string) string { return strings.Repeat(text, 1000) }

// readEntryFiles returns the content of each file of entries, by its path.
func readEntryFiles(t *testing.T, fs vfs.FS) map[string][]byte {
	t.Helper()
	names, err := fs.List("data/log")
	files := make(map[string][]byte)
	for _, name := range names {
		if path := "data/log/" + name; strings.HasSuffix(name, ".entries") && err == nil {
			var f vfs.File
			if f, err = fs.Open(path); err == nil {
				files[path], err = io.ReadAll(f)
				err = errors.Join(err, f.Close())
			}
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// findFiled returns the file of entries that has a value, and where. The path is empty if none has it.
func findFiled(t *testing.T, fs vfs.FS, value string) (path string, offset int) {
	t.Helper()
	for path, data := range readEntryFiles(t, fs) {
		if i := bytes.Index(data, []byte(value)); i >= 0 {
			return path, i
		}
	}
	return "", 0
}

func damageFiled(t *testing.T, fs vfs.FS, value string) {
	t.Helper()
	path, offset := findFiled(t, fs, value)
	f, err := fs.OpenReadWrite(path, "")
	if err == nil {
		_, err = f.WriteAt([]byte{0}, int64(offset))
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if path == "" || err != nil {
		t.Fatalf("damage file %q: %v", path, err)
	}
}

func openFiledLog(t *testing.T) (*Host, *groupLog, vfs.FS) {
	cfg := Config{Dir: "data", FS: vfs.NewMem()}
	withEntryFiles(&cfg)
	h, logs := openLogs(t, cfg, 1)
	return h, logs[0], cfg.FS
}

// storeValues writes entries together.
func storeValues(t *testing.T, l *groupLog, first uint64, values ...string) {
	t.Helper()
	var logs []*raft.Log
	for i, value := range values {
		logs = append(logs, &raft.Log{Index: first + uint64(i), Term: 1, Data: []byte(value)})
	}
	if err := l.StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
}

// storedValues opens the log of group 1 again, and reads it.
func storedValues(t *testing.T, h *Host) (l *groupLog, values []string) {
	t.Helper()
	l, err := openGroupLog(h.log, 1, 0, 0, h.failed)
	for i := l.first; err == nil && i > 0 && i <= l.last; i++ {
		var e raft.Log
		if err = l.GetLog(i, &e); err == nil {
			err = l.withData(&e, func(data []byte) error { values = append(values, string(data)); return nil })
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return l, values
}

func TestOnlyLargeWritesGoToFiles(t *testing.T) {
	h, l, fs := openFiledLog(t)
	want := []string{"small", filed("a"), "", strings.Repeat("b", 400), strings.Repeat("c", 400), strings.Repeat("d", 400), filed("e")}
	storeValues(t, l, 1, want[0])
	storeValues(t, l, 2, want[1:3]...)
	storeValues(t, l, 4, want[3:6]...)
	h.log.filesFrom = 0
	storeValues(t, l, 7, want[6])
	if files := readEntryFiles(t, fs); len(files) != 1 || string(files["data/log/1-1.entries"]) != want[1] {
		t.Errorf("files: %.20q", files)
	}
	if _, got := storedValues(t, h); !slices.Equal(got, want) {
		t.Errorf("log: %.5q", got)
	}
}

func TestTornWriteEndsTheLog(t *testing.T) {
	h, l, fs := openFiledLog(t)
	storeValues(t, l, 1, filed("a"))
	storeValues(t, l, 2, filed("b"), filed("c"), filed("d"), filed("e"))
	damageFiled(t, fs, filed("c"))
	l, got := storedValues(t, h)
	if !slices.Equal(got, []string{filed("a"), filed("b")}) {
		t.Fatalf("log: %.5q", got)
	}
	if err := l.dropTorn(); err != nil {
		t.Fatal(err)
	}
	storeValues(t, l, 3, "new")
	if _, got := storedValues(t, h); !slices.Equal(got, []string{filed("a"), filed("b"), "new"}) {
		t.Errorf("log after a write: %.5q", got)
	}
}

func TestDamagedAppliedEntryKeepsTheLaterOnes(t *testing.T) {
	h, l, fs := openFiledLog(t)
	storeValues(t, l, 1, filed("a"), filed("b"), filed("c"))
	storeValues(t, l, 4, "small")
	damageFiled(t, fs, filed("b"))
	for applied, last := range []uint64{1, 1, 4, 4, 4} {
		if l, err := openGroupLog(h.log, 1, uint64(applied), 0, h.failed); err != nil || l.last != last {
			t.Errorf("with %d applied entries, the log is %+v, %v; want it to end at %d", applied, l, err, last)
		}
	}
}

func TestFollowerGetsASnapshotForADamagedEntry(t *testing.T) {
	for name, later := range map[string]int{"last entry": 0, "earlier entry": 3} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTestCluster(t, func(cfg *Config) { withEntryFiles(cfg); cfg.TransitBytes = 2 * largeBytes }, "a", "b", "c")
				c.bootstrap(1)
				leads, behind := c.put(1, "key", "first"), c.nodes["a"]
				if behind == leads {
					behind = c.nodes["b"]
				}
				behind.stop()
				time.Sleep(time.Second)                                // of simulated time, until the leader has stopped sending
				large := strings.Repeat(filed("a"), 2*largeBytes/1000) // too large for the cache
				c.put(1, "large", large)
				for i := range later {
					c.put(1, "key", fmt.Sprint(i))
				}
				damageFiled(t, leads.disk, large)
				behind.open()
				behind.start(1)
				c.eventually("the follower has the entry", func() bool { return behind.read(1, "large") == large })
				c.put(1, "key", "last")
				c.eventually("it follows the log again", func() bool { return behind.read(1, "key") == "last" })
				if installs := behind.group[1].installs.count.Load(); installs != 1 || leads.host.failed() {
					t.Errorf("the follower has installed %d snapshots; the leader has ended: %t", installs, leads.host.failed())
				}
			})
		})
	}
}

func TestDamagedEntryThatTheStateLacksIsFatal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, withEntryFiles, "a")
		c.bootstrap(1)
		n := c.put(1, "key", "value")
		n.group[1].noteDamaged(n.group[1].log.newest()+1, entryfiles.ErrLost)
		if err := <-n.fatal; !errors.Is(err, entryfiles.ErrLost) {
			t.Errorf("the node ended with %v", err)
		}
	})
}

func TestLostAcknowledgedWriteIsDamage(t *testing.T) {
	for name, lost := range map[string][]string{"last": {"d"}, "last two": {"c", "d"}, "before a small one": {"b"}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTestCluster(t, withEntryFiles, "a")
				c.bootstrap(1)
				c.put(1, "first", filed("a"))
				c.put(1, "key", filed("b"))
				c.put(1, "key", "small")
				c.put(1, "key", filed("c"))
				n := c.put(1, "key", filed("d"))
				time.Sleep(2 * marksEvery) // of simulated time, until the marks are written
				n.crash(0)
				for _, text := range lost {
					damageFiled(t, n.disk, filed(text))
				}
				if err := n.tryOpen(); !errors.Is(err, ErrCorrupt) {
					t.Fatalf("open: %v", err)
				}
				n.recoverAll(t)
				n.open()
				n.start(1)
				c.put(1, "after", filed("e"))
				if n.read(1, "first") != filed("a") {
					t.Error("more is lost than the damage")
				}
			})
		})
	}
}

func TestGroupRepairsLostData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, withEntryFiles, "a", "b", "c")
		c.bootstrap(1)
		c.put(1, "large", filed("a"))
		c.put(1, "small", "b")
		n := c.nodes["a"]
		c.eventually("a has all", func() bool { return n.read(1, "small") == "b" })
		time.Sleep(2 * marksEvery) // of simulated time, until the marks are written
		old := n.group[1].Server()
		n.crash(0)
		damageFiled(t, n.disk, filed("a"))
		n.open()
		c.replaceReplica(n, old)
		c.eventually("a has all again", func() bool { return n.read(1, "large") == filed("a") && n.read(1, "small") == "b" })
	})
}

// After a power cut, torn rows may name a file whose number is above that of the next one.
func TestSweepSparesTheWriteAfterATornOne(t *testing.T) {
	for name, deleteRows := range map[string]func(*groupLog) error{
		"start":         (*groupLog).dropTorn,
		"empty replica": func(l *groupLog) error { return l.store.create(1, l.server) },
		"new ID":        func(l *groupLog) error { l.first = 2; return l.changeID(record{}, l.server) }, // a log that does not join
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // time stands still, so the flusher does not sweep
				h, l, _ := openFiledLog(t)
				storeValues(t, l, 1, filed("a"))
				torn := filedEntryValue(raft.Log{Term: 1}, entryfiles.Place{File: 9, Size: 1000})
				if err := h.log.db.Set(entryKey(1, 1), torn, nil); err != nil {
					t.Fatal(err)
				}
				l, _ = storedValues(t, h)
				before, err := h.log.firstPlace(1) // a sweep begins
				if err := errors.Join(err, deleteRows(l)); err != nil {
					t.Fatal(err)
				}
				storeValues(t, l, 1, filed("b"))
				if err := h.log.files.DropBefore(1, before); err != nil {
					t.Fatal(err)
				}
				if _, got := storedValues(t, h); !slices.Equal(got, []string{filed("b")}) {
					t.Errorf("log: %.5q", got)
				}
			})
		})
	}
}

// stickyDisk cannot delete the first file of entries, and knows its size.
type stickyDisk struct{ vfs.FS }

func (d stickyDisk) Remove(path string) error {
	if strings.HasSuffix(path, "/1-1.entries") {
		return errorfs.ErrInjected
	}
	return d.FS.Remove(path)
}

func (stickyDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 1 << 40, TotalBytes: 1 << 40}, nil
}

func TestUndeletableFileHoldsUpNothingElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Dir: "data", FS: stickyDisk{vfs.NewMem()}}
		withEntryFiles(&cfg)
		h, logs := openLogs(t, cfg, 2)
		for _, l := range logs {
			storeValues(t, l, 1, filed("a"))
			h.log.files.ContinueAfter(uint32(l.group), entryfiles.Place{})
			storeValues(t, l, 2, filed("b"))
			storeValues(t, l, 3, "small")
			if err := l.truncate(2); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep((garbageRounds + 1) * snapshotCheckInterval) // of simulated time, until the flusher has swept
		if files := readEntryFiles(t, cfg.FS); len(files) != 1 || h.journalBytes.Load() != 1<<40/journalDiskShare {
			t.Errorf("%d files are left, and a journal may take %d bytes", len(files), h.journalBytes.Load())
		}
	})
}

// TestEntryWaitsForItsFile holds the fsync of the leader's file, while that of its row ends.
func TestEntryWaitsForItsFile(t *testing.T) {
	hold := func(t *testing.T) heldWrite {
		w := holdLeader(t, "a", "b", "c")
		w.useFiles(w.leads.id, true)
		w.propose()
		w.wantUncommitted()
		return w
	}
	synctest.Test(t, func(t *testing.T) {
		w := hold(t)
		if err := w.cutPower(w.leads.id); err != nil {
			t.Fatal(err)
		}
		if l, _ := storedValues(t, w.leads.host); !l.torn || l.last != w.index-1 {
			t.Errorf("the log ends at %d after entry %d was torn", l.last, w.index)
		}
		w.leads.start(1)
		w.put(1, "key", "newer")
		w.eventually("the old leader follows", func() bool { return w.leads.read(1, "key") == "newer" })
	})
	synctest.Test(t, func(t *testing.T) {
		w := hold(t)
		w.disks[w.leads.id].broken.Store(true)
		w.disks[w.leads.id].release()
		if err := <-w.leads.fatal; !errors.Is(err, errorfs.ErrInjected) || w.leads.read(1, "key") != "old" {
			t.Errorf("the node ended with %v", err)
		}
	})
}

func TestFilesLeaveWithTheirEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, l, fs := openFiledLog(t)
		wantFiles := func(want int, err error) {
			t.Helper()
			time.Sleep((garbageRounds + 1) * snapshotCheckInterval) // of simulated time, until the flusher has swept
			if files := readEntryFiles(t, fs); err != nil || len(files) != want {
				t.Fatalf("%d files, want %d; error: %v", len(files), want, err)
			}
		}
		storeValues(t, l, 1, filed("a"), strings.Repeat("b", 16<<20)) // fills a file
		storeValues(t, l, 3, filed("c"))
		storeValues(t, l, 4, "small")
		wantFiles(2, l.truncate(1))
		wantFiles(1, l.truncate(2))
		wantFiles(0, l.truncate(3))
		storeValues(t, l, 5, filed("d"))
		wantFiles(1, nil)
		wantFiles(0, l.DeleteRange(5, 5))
		storeValues(t, l, 5, filed("e"))
		if _, got := storedValues(t, h); !slices.Equal(got, []string{"small", filed("e")}) {
			t.Errorf("log: %.5q", got)
		}
		wantFiles(0, h.log.remove(1))
	})
}

func TestCompactErasesFiledEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, withEntryFiles, "a")
		c.bootstrap(1)
		n := c.put(1, "key", filed("secret"))
		compact := n.barrier()
		c.put(1, "key", filed("public")) // keeps the file
		compact()
		secret, _ := findFiled(t, n.disk, "secret")
		if public, _ := findFiled(t, n.disk, filed("public")); secret != "" || public == "" {
			t.Errorf("the old value is in %q, the new one in %q", secret, public)
		}
	})
}

func TestAsideHasTheFiles(t *testing.T) {
	h, l, fs := openFiledLog(t)
	storeValues(t, l, 1, filed("a"))
	if err := errors.Join(h.aside.add(1, l.server), h.log.create(1, l.server)); err != nil {
		t.Fatal(err)
	}
	l, _ = storedValues(t, h)
	err := h.log.sweep(func(group uint32, before entryfiles.Place) error {
		storeValues(t, l, 1, filed("b")) // the successor writes meanwhile
		return h.log.files.EraseBefore(group, before)
	})
	if err != nil {
		t.Fatal(err)
	}
	s, err := OpenStopped(StoppedConfig{Self: "a", Dir: fmt.Sprint("data/aside/", asideName(1, l.server)), FS: fs})
	if err != nil {
		t.Fatal(err)
	}
	if _, got := storedValues(t, s.host); !slices.Equal(got, []string{filed("a")}) {
		t.Errorf("log: %.5q", got)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}
