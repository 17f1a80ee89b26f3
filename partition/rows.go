package partition

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The types that package rows defines and explains.
type (
	Table         = rows.Table
	Address       = rows.Address
	Reader        = rows.Reader
	Store         = rows.Store
	OutboxMessage = rows.OutboxMessage
	Owner         = rows.Owner
	TimerKind     = rows.TimerKind
	Timer         = rows.Timer
)

// The tables.
const (
	TableMeta          = rows.TableMeta
	TableInstances     = rows.TableInstances
	TableHistory       = rows.TableHistory
	TableInbox         = rows.TableInbox
	TableActivities    = rows.TableActivities
	TableTimersOf      = rows.TableTimersOf
	TableCustomStatus  = rows.TableCustomStatus
	TableEntities      = rows.TableEntities
	TableChildren      = rows.TableChildren
	TableFormer        = rows.TableFormer
	TableEntityStates  = rows.TableEntityStates
	TableCalls         = rows.TableCalls
	TableSections      = rows.TableSections
	TableSignals       = rows.TableSignals
	TableUpdates       = rows.TableUpdates
	TableReady         = rows.TableReady
	TableTimers        = rows.TableTimers
	TableParked        = rows.TableParked
	TableAnswers       = rows.TableAnswers
	TableUnfinished    = rows.TableUnfinished
	TableOutbox        = rows.TableOutbox
	TableLanes         = rows.TableLanes
	TableListed        = rows.TableListed
	TableWaits         = rows.TableWaits
	TableEnded         = rows.TableEnded
	TableTallies       = rows.TableTallies
	TableIndex         = rows.TableIndex
	TableProgress      = rows.TableProgress
	TableBlobPieces    = rows.TableBlobPieces
	TableKept          = rows.TableKept
	TablePurged        = rows.TablePurged
	TableFailedSignals = rows.TableFailedSignals
	TableQueues        = rows.TableQueues
	TableQueueKeys     = rows.TableQueueKeys
	TableTickets       = rows.TableTickets
	TableQueueOrder    = rows.TableQueueOrder
	TableQueueTurns    = rows.TableQueueTurns
	TableLimiters      = rows.TableLimiters
	TableLimiterKeys   = rows.TableLimiterKeys
	TableReceipts      = rows.TableReceipts
	TableStreams       = rows.TableStreams
	TableStreamItems   = rows.TableStreamItems
	TableStreamWriters = rows.TableStreamWriters
	TableRestored      = rows.TableRestored
)

// The kinds of timers.
const (
	UserTimer    = rows.UserTimer
	RetryTimer   = rows.RetryTimer
	StartTimer   = rows.StartTimer
	SignalTimer  = rows.SignalTimer
	PlaceTimer   = rows.PlaceTimer
	QueueTimer   = rows.QueueTimer
	OutsideTimer = rows.OutsideTimer
	StartByTimer = rows.StartByTimer
	CloseByTimer = rows.CloseByTimer
)

// NewAddress is [rows.NewAddress].
func NewAddress(partition uint32, hub history.TaskHub, id history.InstanceID) Address {
	return rows.NewAddress(partition, hub, id)
}

// TableOf is [rows.TableOf].
func TableOf[Key string | []byte](key Key) Table { return rows.TableOf(key) }

// TableRange is [rows.TableRange].
func TableRange(partition uint32, t Table) (from, to []byte) { return rows.TableRange(partition, t) }

// ParseAddress is [rows.ParseAddress].
func ParseAddress(key []byte) (Address, []byte, error) { return rows.ParseAddress(key) }

// InlineBytes returns how many bytes of a row with this length are in the entry itself.
func InlineBytes(length int) int { return decision.InlineBytes(length) }

// DeleteOrphans is [rows.DeleteOrphans].
func DeleteOrphans(s Store, partition uint32) error { return rows.DeleteOrphans(s, partition) }

// Scan is [rows.Scan].
func Scan(r Reader, from, to []byte, fn func(key, value []byte) (bool, error)) error {
	return rows.Scan(r, from, to, fn)
}

// DecodeAwaited is [rows.DecodeAwaited].
func DecodeAwaited(value []byte) (*history.AwaitedStep, error) { return rows.DecodeAwaited(value) }

// DecodeOutboxMessage is [rows.DecodeOutboxMessage].
func DecodeOutboxMessage(data []byte) (*OutboxMessage, error) { return rows.DecodeOutboxMessage(data) }

// ParseTimer is [rows.ParseTimer].
func ParseTimer(key []byte) (Timer, error) { return rows.ParseTimer(key) }
