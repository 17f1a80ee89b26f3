package leader

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Space says how much a partition may still write, because of the disks of its replicas.
type Space uint8

const (
	// EnoughSpace: everything goes on.
	EnoughSpace Space = iota
	// LittleSpace: clients can create no new instances and entities. What exists goes on, so that
	// it can end.
	LittleSpace
	// NoSpace: nothing runs until there is more space. Clients can read everything, and cancel,
	// terminate and purge, also with jobs. Results of activities and messages of other instances are stored,
	// because the work for them is done.
	NoSpace
)

// spacePause is how often the loop looks for space.
const spacePause = 100 * time.Millisecond

// space is the space of the partition when the loop last looked.
type space struct {
	now  Space
	next time.Duration // when the loop looks again, by its uptime
}

// lookForSpace looks for space if it is time.
func (b *base) lookForSpace() {
	if b.cfg.Space != nil && b.uptime >= b.space.next {
		b.space = space{b.cfg.Space(), b.uptime + spacePause}
	}
}

// spaceFor returns the space for the instances of a task hub. Jobs always have enough: they write little, operators make
// space with them, and each of their changes is a request that may be refused.
func (b *base) spaceFor(hub history.TaskHub) space {
	if hub == jobsHub {
		return space{}
	}
	return b.space
}

// whileSpace delays a chore until there is space.
func (b *base) whileSpace(due func() time.Duration) func() time.Duration {
	return func() time.Duration {
		at := due()
		if at == never || b.space.now != NoSpace {
			return at
		}
		return max(at, b.space.next)
	}
}

// refuse returns an error if there is no space for what a request wants from an instance.
func (s space) refuse(command command, exists bool) error {
	creates := false
	switch command.(type) {
	case *startCommand, *forkCommand, *signalCommand, *callCommand:
		creates = !exists
	case *raiseCommand, *updateCommand:
		if !exists {
			return nil // it fails for that reason
		}
	default:
		return nil
	}
	switch {
	case s.now == NoSpace:
		return fmt.Errorf("%w: nothing runs until there is more", api.ErrNoSpace)
	case s.now == LittleSpace && creates:
		return fmt.Errorf("%w: nothing new can start until there is more; what exists goes on", api.ErrNoSpace)
	}
	return nil
}
