package control

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	// A disk is slow if its fsyncs take longer than slowFsync, and slowFactor times as long as on
	// other nodes.
	slowFsync  = 500 * time.Millisecond
	slowFactor = 10
	// diskMemory and diskSamples are how long, and how many, fsyncs count. With fewer than
	// minDiskSamples, nothing is known.
	diskMemory     = 20 * time.Second
	diskSamples    = 64
	minDiskSamples = 3
	// diskRecovery is how long a disk must be fast again, so that leaderships do not wander.
	diskRecovery = time.Minute
)

// DiskSpeed finds out whether the disk of this node is slow. Its methods are safe for concurrent
// use.
type DiskSpeed struct {
	log *slog.Logger

	mu     sync.Mutex // guards the fields below
	recent []fsyncTime
	next   int       // where the next one goes, once recent is full
	slow   string    // says that the disk is slow; "" if it is not
	last   time.Time // when it was last found slow
}

type fsyncTime struct {
	took time.Duration
	at   time.Time
}

// NewDiskSpeed returns a DiskSpeed that has seen no fsync. It is made before the log is opened, and so before [New].
func NewDiskSpeed(log *slog.Logger) *DiskSpeed { return &DiskSpeed{log: log} }

// Observe notes an fsync.
func (d *DiskSpeed) Observe(took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := fsyncTime{took, time.Now()}
	if len(d.recent) < diskSamples {
		d.recent = append(d.recent, f)
		return
	}
	d.recent[d.next] = f
	d.next = (d.next + 1) % diskSamples
}

// median returns how long recent fsyncs took; false if there were too few.
func (d *DiskSpeed) median() (time.Duration, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var times []time.Duration
	for _, f := range d.recent {
		if time.Since(f.at) < diskMemory {
			times = append(times, f.took)
		}
	}
	if len(times) < minDiskSamples {
		return 0, false
	}
	slices.Sort(times)
	return times[len(times)/2], true
}

// compare compares this disk with others, if there is a reason. others returns how long fsyncs take
// there.
func (d *DiskSpeed) compare(others func() []time.Duration) {
	own, known := d.median()
	was := d.Problem()
	if was == "" && own <= slowFsync {
		return
	}
	var usual time.Duration
	if times := others(); len(times) > 0 {
		slices.Sort(times)
		usual = times[len(times)/2]
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case !known || usual == 0: // nothing is known, so nothing has changed
		d.last = time.Now()
	case own > slowFsync && own > slowFactor*usual:
		d.last = time.Now()
		d.slow = fmt.Sprintf("its disk is slow: an fsync takes %v, on other nodes %v", own.Round(time.Millisecond), usual.Round(10*time.Microsecond))
		if was == "" {
			d.log.Warn("the disk of this node is slow, so this node gives its leaderships away. Check the disk", "fsync", own, "others", usual)
		}
	case was != "" && time.Since(d.last) >= diskRecovery:
		d.slow = ""
		d.log.Info("the disk of this node is no longer slow", "fsync", own, "others", usual)
	}
}

// Problem says that the disk is slow; "" if it is not.
func (d *DiskSpeed) Problem() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.slow
}
