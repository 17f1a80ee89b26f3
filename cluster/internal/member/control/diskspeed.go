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
	// other nodes, in slowChecks checks in a row.
	slowFsync  = 25 * time.Millisecond
	slowFactor = 5
	slowChecks = 3
	// With fsyncs above urgentFsync, leaders lose elections. Then urgentChecks are enough. One is not:
	// when a shared disk stalls, some node is the first to notice.
	urgentFsync  = 500 * time.Millisecond
	urgentChecks = 2
	// A node compares its median with the upper quartile of the others. On a shared disk that stalls
	// half of the time, medians differ widely by chance.
	ownQuartile, toldQuartile = 2, 3
	// diskMemory and diskSamples are how long, and how many, fsyncs count. With fewer than
	// minDiskSamples, nothing is known.
	diskMemory     = 20 * time.Second
	diskSamples    = 64
	minDiskSamples = 3
	// diskRecovery is how long a disk must be fast again, so that leaderships do not wander. A disk may be slow
	// only while its node leads. So each relapse within failureMemory doubles the time, up to maxDiskRecovery.
	diskRecovery    = time.Minute
	maxDiskRecovery = time.Hour
)

// DiskSpeed finds out whether the disk of this node is slow. Its methods are safe for concurrent
// use.
type DiskSpeed struct {
	log *slog.Logger

	// Only compare uses these.
	usual   time.Duration // how long fsyncs last took on other nodes
	checks  int           // how many in a row have found this disk slow
	counted time.Time     // when the last of them was

	mu        sync.Mutex // guards the fields below
	recent    []fsyncTime
	next      int           // where the next one goes, once recent is full
	slow      string        // says that the disk is slow; "" if it is not
	last      time.Time     // when it was last not known to be fast
	recovery  time.Duration // how long it must be fast
	recovered time.Time     // when it last stopped being slow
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

// quartile returns a quartile of the durations of the recent fsyncs since a time; false if there were too few.
func (d *DiskSpeed) quartile(q int, since time.Time) (time.Duration, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var times []time.Duration
	for _, f := range d.recent {
		if time.Since(f.at) < diskMemory && !f.at.Before(since) {
			times = append(times, f.took)
		}
	}
	if len(times) < minDiskSamples {
		return 0, false
	}
	slices.Sort(times)
	return times[len(times)*q/4], true
}

// compare compares this disk with others, if there is a reason. others returns how long fsyncs take
// there. Only one goroutine may call it.
func (d *DiskSpeed) compare(others func() []time.Duration) {
	was := d.Problem() != ""
	own, known := d.quartile(ownQuartile, time.Time{})
	if !known {
		d.checks = 0 // a pause ends the row
	}
	checks := urgentChecks
	if !was && own <= urgentFsync {
		fresh, enough := d.quartile(ownQuartile, d.counted) // one burst of slow fsyncs counts once
		own, known, checks = min(own, fresh), enough, slowChecks
	}
	if known && own > slowFsync {
		if times := others(); len(times) > 0 {
			slices.Sort(times)
			d.usual = times[len(times)/2]
		} else {
			known = was // idle nodes tell nothing, so a recovery is judged by their last answer
		}
	}
	usual := d.usual
	limit, now := max(slowFsync, slowFactor*usual), time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case !known: // so nothing has changed
		d.last = now
	case was && own > limit:
		d.last, d.slow = now, slowText(own, usual)
	case was:
		if now.Sub(d.last) >= d.recovery {
			d.slow, d.checks, d.recovered = "", 0, now
			d.log.Info("the disk of this node is no longer slow", "fsync", own, "others", usual)
		}
	case own <= limit:
		d.checks = 0
	case d.checks+1 < checks:
		d.checks, d.counted = d.checks+1, now
	default:
		d.last, d.slow, d.recovery = now, slowText(own, usual), min(2*d.recovery, maxDiskRecovery)
		if now.Sub(d.recovered) >= failureMemory {
			d.recovery = diskRecovery
		}
		d.log.Warn("the disk of this node is slow, so this node gives its leaderships away. Check the disk", "fsync", own, "others", usual, "recovery", d.recovery)
	}
}

func slowText(own, usual time.Duration) string {
	return fmt.Sprintf("its disk is slow: an fsync takes %v, on other nodes %v", own.Round(time.Millisecond), usual.Round(10*time.Microsecond))
}

// Problem says that the disk is slow; "" if it is not.
func (d *DiskSpeed) Problem() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.slow
}
