package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/internal/background"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

// All replicas of a partition grow alike, so the disks of a cluster get full at the same time. A
// node whose disk is full ends. Therefore leaders refuse new work before that, and hold everything
// when nearly nothing is left ([leader.Space]).

// A node looks at its disk before writes at fillRate (bytes a second) could make it low, within these bounds.
const (
	fillRate                  = 1 << 30
	leastDiskPause, diskPause = 100 * time.Millisecond, 2 * time.Second
)

// Stores are what takes the space, as [raftlog.Host] does.
type Stores interface {
	// SpaceNeeded returns how much of the free space they will use without any new work.
	SpaceNeeded() uint64
	// FreeSpace makes them free the space of deleted data. It does not block.
	FreeSpace()
}

// lowSpace is how much must be free on a disk of some size for new instances: 5 % of it, between
// 1 and 2 GiB, but never more than a quarter of the disk.
func lowSpace(size uint64) uint64 { return min(max(size/20, 1<<30), 2<<30, size/4) }

// noSpace is how much must be free for anything to run. Stores write in the background, so they
// need some space even if nothing runs.
func noSpace(size uint64) uint64 { return lowSpace(size) / 4 }

// DiskState is how a node's disk is. Size is 0 if that is unknown.
type DiskState struct {
	Free, Size uint64
	Low        bool `json:",omitempty"` // less than lowSpace is free
	Full       bool `json:",omitempty"` // less than noSpace is free
}

// next returns the state after a look at the disk. What the stores need does not count as free. A state ends only when
// there is clearly enough space, so that it does not change to and fro.
func (s DiskState) next(u vfs.DiskUsage, needed uint64) DiskState {
	below := func(limit uint64, was bool) bool {
		if was {
			limit += limit / 8
		}
		return u.AvailBytes < limit+needed
	}
	return DiskState{
		Free: u.AvailBytes, Size: u.TotalBytes,
		Low: below(lowSpace(u.TotalBytes), s.Low), Full: below(noSpace(u.TotalBytes), s.Full),
	}
}

// pause returns the time until the next look.
func (s DiskState) pause() time.Duration {
	if s.Size == 0 {
		return diskPause
	}
	seconds := (float64(s.Free) - float64(lowSpace(s.Size))) / fillRate
	return max(time.Duration(min(seconds, diskPause.Seconds())*float64(time.Second)), leastDiskPause)
}

// DiskSpace watches the space on the disk of the data directory. It is safe for concurrent use.
type DiskSpace struct {
	self     peer.NodeID
	log      *slog.Logger
	data     *DataDir
	members  *Members
	announce func()
	release  func()

	mu    sync.Mutex // guards state
	state DiskState
}

// NewDiskSpace returns a watcher for the disk of data. announce tells the other nodes of a change. release
// gives up what can be made again, and is called while the disk is full.
func NewDiskSpace(log *slog.Logger, data *DataDir, members *Members, announce, release func()) *DiskSpace {
	return &DiskSpace{self: members.self, log: log, data: data, members: members, announce: announce, release: release}
}

// Run watches the disk until ctx is done, or for ever if the file system does not know its space.
// The work of share is urgent while any node has little space, because a follower needs the purges of its leaders.
func (d *DiskSpace) Run(ctx context.Context, stores Stores, share *background.Share) {
	for d.look(stores) {
		share.SetUrgent(d.State().Low || slices.ContainsFunc(d.members.Others(), func(m gossip.Member) bool { return m.DiskLow }))
		if !chans.Sleep(ctx, d.State().pause()) {
			return
		}
	}
}

// look looks at the disk. It returns false if the file system does not know its space.
func (d *DiskSpace) look(stores Stores) bool {
	usage, err := d.data.fs.GetDiskUsage(d.data.path)
	if errors.Is(err, vfs.ErrUnsupported) {
		return false
	}
	if err != nil {
		d.log.Warn("could not read how much space is free", "dir", d.data.path, "error", err)
		return true
	}
	needed := stores.SpaceNeeded()
	d.mu.Lock()
	before := d.state
	d.state = before.next(usage, needed)
	now := d.state
	d.mu.Unlock()
	if now.Low != before.Low || now.Full != before.Full {
		facts := []any{"dir", d.data.path, "free", now.Free, "size", now.Size}
		switch {
		case now.Full:
			d.log.Error("DISK IS FULL: make space, or the node will end. If a majority of nodes is like this, nothing runs", facts...)
		case now.Low:
			d.log.Warn("disk is nearly full: make space. If a majority of nodes is like this, nothing new can start", facts...)
		default:
			d.log.Info("disk has enough space again", facts...)
		}
		d.announce()
	}
	if now.Full {
		d.release()
	}
	if now.Low {
		stores.FreeSpace()
	} else if err := d.data.reserve(usage); err != nil {
		d.log.Warn("could not reserve space on the disk", "dir", d.data.path, "error", err)
	}
	return true
}

// State returns how the disk was at the last look.
func (d *DiskSpace) State() DiskState {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state
}

// Of returns how much a group may still write. What it writes needs the disks of a majority,
// so one full disk harms it no more than one dead node.
func (d *DiskSpace) Of(group *raftlog.Group) leader.Space {
	voters, enough, some, low := 0, 0, 0, false
	for _, s := range group.Configuration() {
		if !s.Voter {
			continue
		}
		voters++
		m, alive := d.members.Get(s.ID.Node())
		if !alive {
			continue
		}
		if s.ID.Node() == d.self {
			mine := d.State()
			m.DiskLow, m.DiskFull = mine.Low, mine.Full
		}
		low = low || m.DiskLow
		if !m.DiskLow {
			enough++
		}
		if !m.DiskFull {
			some++
		}
	}
	switch {
	case !low || enough > voters/2: // dead nodes alone do not limit the space
		return leader.EnoughSpace
	case some > voters/2:
		return leader.LittleSpace
	}
	return leader.NoSpace
}

// A node needs space to start: the log store writes up to a few memtables (16 MiB each) before it
// deletes anything. So the data directory has a file that only takes up space. A node that finds
// its disk full deletes the file first.
const reserveFile = "reserve"

// reserveBytes is the size of the reserve on a disk of some size; 0: none.
func reserveBytes(size uint64) uint64 {
	if size < 256<<20 {
		return 0 // it would be too small to help
	}
	return min(size/8, 256<<20)
}

// reserve makes the reserve, unless this process has done that or there is too little space. It also
// fills an existing file, which takes up no space if the directory was copied.
func (d *DataDir) reserve(usage vfs.DiskUsage) error {
	size := reserveBytes(usage.TotalBytes)
	if size == 0 || d.reserved || usage.AvailBytes < 2*size+lowSpace(usage.TotalBytes) {
		return nil
	}
	d.reserved = true // not again in this process, also if it fails
	path := d.fs.PathJoin(d.path, reserveFile)
	f, err := d.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	err = f.Preallocate(0, int64(size))
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, d.fs.Remove(path))
	}
	return SyncDir(d.fs, d.path)
}

// releaseReserve deletes the reserve if the disk is full, and reports whether it did.
func (d *DataDir) releaseReserve() (released bool, err error) {
	usage, err := d.fs.GetDiskUsage(d.path)
	if err != nil || usage.AvailBytes >= reserveBytes(usage.TotalBytes) {
		return false, nil // if the space is unknown, the first write says whether there is some
	}
	err = d.fs.Remove(d.fs.PathJoin(d.path, reserveFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("release the reserve of a full disk: %w", err)
	}
	return true, nil
}
