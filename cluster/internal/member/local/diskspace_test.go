package local

import (
	"context"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/internal/background"
)

const (
	diskSize = 100 << 30
	diskFine = 50 << 30
)

// A node whose disk is completely full starts, because it has reserved some space.
func TestStartWithFullDisk(t *testing.T) {
	mem := vfs.NewMem()
	usage := func(free uint64) {
		mem.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: free, TotalBytes: diskSize})
	}
	const reserve = "/data/" + reserveFile
	full := errorfs.InjectorFunc(func(op errorfs.Op) error {
		_, err := mem.Stat(reserve)
		if u, _ := mem.GetDiskUsage(""); err == nil && u.AvailBytes == 0 && op.Kind == errorfs.OpFileWrite {
			return syscall.ENOSPC
		}
		return nil
	})
	open := func() *DataDir {
		t.Helper()
		d, err := OpenDataDir(errorfs.Wrap(mem, full), "/data", "n1", false)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = d.Close() })
		return d
	}
	reserved := func() bool { _, err := mem.Stat(reserve); return err == nil }

	usage(diskFine)
	d := open()
	look := func() {
		w := DiskSpace{self: "n1", log: slog.New(slog.DiscardHandler), data: d, announce: func() {}, release: func() {}}
		if !w.look(idleStores{}) {
			t.Fatal("the disk does not know its space")
		}
	}
	look()
	if !reserved() || d.UsedReserve {
		t.Fatal("a node with space has no reserve")
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	usage(0)
	if d = open(); !d.UsedReserve || reserved() {
		t.Error("the full disk still has the reserve")
	}
	look()
	if reserved() {
		t.Error("it has a reserve, and there is no space for one")
	}
	usage(diskFine)
	look()
	if !reserved() {
		t.Error("it has no reserve, although there is space again")
	}
}

func TestDiskLimits(t *testing.T) {
	for _, tc := range []struct{ size, low, none, reserve uint64 }{
		{32 << 20, 8 << 20, 2 << 20, 0},
		{1 << 30, 256 << 20, 64 << 20, 128 << 20},
		{10 << 30, 1 << 30, 256 << 20, 256 << 20},
		{30 << 30, 30 << 30 / 20, 30 << 30 / 80, 256 << 20},
		{4 << 40, 2 << 30, 512 << 20, 256 << 20},
	} {
		if l, n, r := lowSpace(tc.size), noSpace(tc.size), reserveBytes(tc.size); l != tc.low || n != tc.none || r != tc.reserve {
			t.Errorf("a disk of %d: %d, %d, reserve %d; want %+v", tc.size, l, n, r, tc)
		}
	}
	// A state ends only when there is clearly more space.
	s := DiskState{}
	for _, step := range []struct {
		free uint64
		low  bool
	}{{2 << 30, false}, {2<<30 - 1, true}, {2<<30 + 1, true}, {2<<30 + 2<<30/8, false}} {
		if s = s.next(vfs.DiskUsage{AvailBytes: step.free, TotalBytes: diskSize}, 0); s.Low != step.low {
			t.Errorf("%d free: %+v", step.free, s)
		}
	}
}

// In a copied directory, the reserve has its size, but takes up no space.
func TestReserveOfCopiedDirectory(t *testing.T) {
	filled := 0
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFilePreallocate {
			filled++
		}
		return nil
	}))
	for process := 1; process <= 2; process++ {
		d, err := OpenDataDir(disk, "/data", "n1", false)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := d.reserve(vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: 1 << 39}); err != nil {
				t.Fatal(err)
			}
		}
		if filled != process {
			t.Errorf("process %d: the reserve was filled %d times", process, filled)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// neighbour is a membership with one other node.
type neighbour struct {
	Membership
	diskLow bool
}

func (n neighbour) Members() []gossip.Member {
	return []gossip.Member{{Name: "n2", DiskLow: n.diskLow}}
}

type idleStores struct{}

func (idleStores) SpaceNeeded() uint64 { return 0 }
func (idleStores) FreeSpace()          {}

func TestBackgroundWorkDoesNotRestWhileADiskIsLow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		d, err := OpenDataDir(mem, "/data", "n1", false)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = d.Close() })
		oneLook, cancel := context.WithCancel(t.Context())
		cancel()
		var share background.Share
		share.Foreground(100)
		for _, c := range []struct {
			free            uint64
			otherLow, rests bool
		}{{1 << 30, false, false}, {diskFine, false, true}, {diskFine, true, false}} {
			mem.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: c.free, TotalBytes: diskSize})
			members := NewMembers("n1", neighbour{diskLow: c.otherLow})
			NewDiskSpace(slog.New(slog.DiscardHandler), d, members, func() {}, func() {}).Run(oneLook, idleStores{}, &share)
			if rest := share.Rest(time.Second); rest > 0 != c.rests {
				t.Errorf("%+v: the rest is %v", c, rest)
			}
		}
	})
}
