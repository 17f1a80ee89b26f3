package partition

import (
	"encoding/binary"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Behind the instance, a key of [TableKept] has a group in eight bytes. It ends with the ID of a decision.
//
//	group                  rows
//	lateGroup              outcomes that came too late for the history; see keepForRewind
//	untakenGroup           one row with the events that were in the inbox at the end, and one for each of [KeepLateEvent]
//	progressGroup          the progress of activities; a hash of their key follows the group; see keptprogress.go
//	intentGroup            decisions with an input; a hash of their intent follows the group
//	heldGroup              steps that a guarded run holds back; see guardheld.go
//	stoppedGroup           its timers meanwhile; see guardclock.go
//	impasseGroup           one row that says why it is parked; see guardpark.go
//	itemsGroup             items of streams; a hash of their stream and row follows the group; see keptitems.go
//	pointsGroup            points for children; a hash of their ID follows the group; see childpoints.go
//	unsentGroup            new steps that have ended while they were held; see guardunsent.go
//	even, below triesEnd   what the tries of an activity share; see kepttries.go and guardreruns.go
//	odd                    timers, and decisions that a release before 0.4 has kept; the group is their sameness
const (
	lateGroup     = 0
	untakenGroup  = 2
	intentGroup   = rows.KeptIntents
	progressGroup = 6
	heldGroup     = 16
	stoppedGroup  = 18
	impasseGroup  = 20
	itemsGroup    = 22
	pointsGroup   = 32
	unsentGroup   = 34
	triesEnd      = 1 << 48
)

// intentPrefix is what the keys of the decisions with an intent begin with.
func intentPrefix(a Address, i history.Intent) []byte {
	return binary.BigEndian.AppendUint64(rows.KeptPrefix(a, intentGroup), rows.Hash(i.Kind, string(i.Target), i.Name))
}

// triesPrefix is what the keys begin with that an execution has for the tries of its activities.
func triesPrefix(a Address, e history.ExecutionID) []byte {
	return rows.KeptPrefix(a, xxhash.Sum64String(string(e))%triesEnd&^1|8)
}

// keptKey returns the key of a row, without the number of its piece.
func keptKey(prefix []byte, id int32) []byte {
	return binary.BigEndian.AppendUint32(append(make([]byte, 0, len(prefix)+4+2), prefix...), uint32(id))
}

func keptID(key []byte) int32 { return int32(binary.BigEndian.Uint32(key[len(key)-4:])) }

// sameness returns a number that two decisions share if they want the same, byte for byte. began is the time
// of the decision. It returns false for decisions that have no effect outside of the instance.
func sameness(e history.Event, began time.Time) (uint64, bool) {
	body := e.Body
	if b, ok := body.(*history.TimerCreated); ok {
		// A grace or a limit is for the work of one execution. What runs again gets its full time.
		return rows.Hash(b.Kind(), b.FireAt.Sub(began).String()) | 1, b.Step == nil && limitedWork[e.TimerName()] == ""
	}
	i, ok := history.IntentOf(body)
	switch {
	case !ok:
		return 0, false
	case i.Kind == history.KindTaskScheduled:
		return rows.Hash(i.Kind, i.Name, string(history.PayloadOf(body))) | 1, true
	}
	return rows.Hash(i.Kind, string(i.Target), i.Name, string(history.PayloadOf(body))) | 1, true
}
