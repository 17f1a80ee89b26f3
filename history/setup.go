package history

import (
	"hash/crc32"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// SetupLevel is the format level from which a worker can give a start the queue and the tags that its orchestrator declares.
const SetupLevel = 8

// Setup is what the first episode of a run says about the declaration of its orchestrator.
type Setup struct {
	// Queue is the place that the run needs; nil if the orchestrator declares no queue.
	Queue *QueueEntry
	// Failure is set if the input gives no valid place or tags. The run fails with it, and the episode is not recorded.
	Failure *Failure
}

func (s *Setup) fields(c *pack.Codec) {
	c.Array(2)
	pointer(c, &s.Queue)
	pointer(c, &s.Failure)
}

// UnknownKey stands for the key of a run until a worker has computed it. A place for this key only keeps the order of
// the starts. No user can have the key, because it is not UTF-8.
const UnknownKey = "\xff"

// KeyPatience is for how long a start with the [UnknownKey] may hold back runs that could go on.
const KeyPatience = 5 * time.Second

// QueueGroup stands for the name of an orchestrator at the owner of a queue. Two names with one number only wait for each other.
func QueueGroup(orchestrator string) uint64 { return uint64(crc32.ChecksumIEEE([]byte(orchestrator))) }

// LacksKey reports whether the entry has the [UnknownKey]. e may be nil.
func (e *QueueEntry) LacksKey() bool { return e != nil && e.Key == UnknownKey }

// SameKey reports whether two entries name the same key of the same queue. e may be nil.
func (e *QueueEntry) SameKey(other *QueueEntry) bool {
	return e != nil && e.Queue == other.Queue && e.Key == other.Key
}
