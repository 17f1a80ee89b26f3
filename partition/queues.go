package partition

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/queues"
)

// The types that package queues defines and explains.
type (
	QueueEffects = queues.Effects
	ListedQueue  = queues.Listed
	QueueAddress = queues.Address
)

// The reasons why [ChangeQueue] does nothing.
var (
	ErrQueueUnknown = queues.ErrUnknown
	ErrQueueInUse   = queues.ErrInUse
)

// ReadDisplacement is [queues.ReadDisplacement].
func ReadDisplacement(r Reader, a QueueAddress, key string, age history.QueueAge, now time.Time) (string, error) {
	return queues.ReadDisplacement(r, a, key, age, now)
}

// ValidateQueueChange is [queues.ValidateChange].
func ValidateQueueChange(c history.QueueChange) error { return queues.ValidateChange(c) }

// ChangeQueue is [queues.Change].
func ChangeQueue(s Store, a QueueAddress, c history.QueueChange, now time.Time) (QueueEffects, error) {
	return queues.Change(s, a, c, now)
}

// DeleteIdleQueues is [queues.DeleteIdle].
func DeleteIdleQueues(s Store, partition uint32, hub history.TaskHub) (int, error) {
	return queues.DeleteIdle(s, partition, hub)
}

// EndQueueGrace is [queues.EndGrace].
func EndQueueGrace(s Store, timer Timer, now time.Time) (QueueAddress, QueueEffects, error) {
	return queues.EndGrace(s, timer, now)
}

// ApplyQueueMessage is [queues.Apply].
func ApplyQueueMessage(partitionOf func(history.Slot) uint32, s Store, a QueueAddress, from history.InstanceID, m *history.QueueMessage, now time.Time) (QueueEffects, error) {
	return queues.Apply(partitionOf, s, a, from, m, now)
}

// ServeQueue is [queues.Serve].
func ServeQueue(s Store, a QueueAddress, now time.Time) (QueueEffects, error) {
	return queues.Serve(s, a, now)
}

// ScanQueues is [queues.Scan].
func ScanQueues(r Reader, after QueueAddress, fn func(ListedQueue) bool) error {
	return queues.Scan(r, after, fn)
}

// ReadQueue is [queues.Read].
func ReadQueue(r Reader, a QueueAddress, query history.QueueQuery) (d history.QueueDetail, err error) {
	return queues.Read(r, a, query)
}

// ReadQueuePosition is [queues.ReadPosition].
func ReadQueuePosition(r Reader, a QueueAddress, key string, id history.InstanceID) (p history.QueuePosition, state history.CauseState, err error) {
	return queues.ReadPosition(r, a, key, id)
}
