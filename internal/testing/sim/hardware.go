//go:build long

package sim

import (
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/peer"
)

// Hardware says how fast links and disks are while they have no fault. With the zero value, a message takes
// up to a millisecond, and disks take no time.
type Hardware struct {
	RoundTrip      time.Duration
	BytesPerSecond int           // of a link, for each class of messages; 0: no limit
	Fsync          time.Duration // of the log store
	Read           time.Duration // of a block of the state store that is not in the cache
}

// farRoundTrip is long enough for leaders to have several entries in flight by themselves.
const farRoundTrip = 10 * time.Millisecond

func (h Hardware) link() peer.Fault {
	link := usualNetwork
	if h.RoundTrip > 0 {
		link.MinDelay, link.MaxDelay = h.RoundTrip*49/100, h.RoundTrip*51/100
	}
	link.BytesPerSecond = h.BytesPerSecond
	return link
}

func (h Hardware) disk(fs vfs.FS) vfs.FS { return &slowDisk{fs, h.Read} }

// equip sets the hardware. Call it before the nodes start.
func (w *World) equip(h Hardware) {
	w.hardware, w.bug.Replica.CommitDelay = h, h.Fsync
}
