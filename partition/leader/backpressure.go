package leader

import (
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// backpressure holds senders back while an entity or a lane is full.
//
// A receiver cannot refuse what orchestrations and entities send, so the sender has to
// wait. An entity is full from [Limits.FullEvents] waiting operations or [Limits.FullBytes]
// of payload on, and a lane from [Limits.LaneMessages] messages on that are on their way.
// Both stay full until half of that is gone.
//
// An orchestration that would send to a full entity or lane is parked until there is room,
// and nothing of its episode is recorded. Two kinds of senders must not wait for an entity,
// because that entity may wait for them:
//   - An operation of an entity. Its code is told which entities are full, and fails; see
//     [contract.EntityRequest.Full].
//   - An orchestration in a critical section. It goes on, and fails when the entity has
//     twice as much as makes it full.
//
// Every sender may wait for a lane, because a lane waits for no instance.
//
// Partitions learn of full entities from the answers to messages, and ask about them now and
// then. What they know is a hint: it is in memory only, and what is sent before it arrives is
// accepted all the same.
type backpressure struct {
	*base
	instances *instances
	lanes     *lanes
	parking   *parking

	full  map[api.InstanceRef]*fullEntity // in all partitions
	askAt time.Duration                   // when to ask next whether they have room, by the loop's uptime
}

// noRoomError says that an instance has to wait, because what it sends to is full.
type noRoomError struct {
	name   string // under which the instance is parked; see [entityName], [laneName], [startsName]
	reason string
}

func (e *noRoomError) Error() string { return e.reason }

// entityName, laneName and startsName return the names under which instances are parked that
// wait for an entity, for a lane, or to start detached orchestrations in a partition. The
// names are stored.
func entityName(ref api.InstanceRef) string { return ref.String() }

func laneName(to uint32) string { return fmt.Sprintf("partition %d", to) }

func startsName(to uint32) string { return fmt.Sprintf("starts in partition %d", to) }

// errFlooded says that an orchestration in a critical section sent far too much to a full
// entity.
var errFlooded = errors.New("an orchestration in a critical section signals a full entity")

// check reports why the decisions of an instance cannot be recorded now: a *[noRoomError], or
// [errFlooded].
func (bp *backpressure) check(in *loadedInstance, decided []history.Event) error {
	for _, e := range decided {
		var to history.InstanceID
		var child *history.SubOrchestrationInstanceCreated
		detached := false
		switch body := e.Body.(type) {
		case *history.EntityOperationSignaled:
			to = body.Target
			if err := bp.checkEntity(in, api.InstanceRef{Hub: in.ref.Hub, ID: to}); err != nil {
				return err
			}
		case *history.EventSent:
			start, _ := partition.StartOfEvent(e) // the decision is valid
			to, detached, child = body.Instance, start != nil, start
		case *history.SubOrchestrationInstanceCreated:
			to, detached, child = body.Instance, body.Detached, body
		case *history.SubOrchestrationInstanceCanceled:
			if to = body.Instance; to == "" {
				continue
			}
		case *history.EntityOperationCalled:
			to = body.Target
		default:
			continue
		}
		if child != nil && partition.QueueOfChild(child).NeedsPriorityLevel() && bp.cfg.formatLevel() < history.PriorityLevel {
			return &noRoomError{partition.BelowLevel, "it starts a run with a priority, or in a queue with FreeWhileWaiting; upgrade all nodes of the cluster"}
		}
		if err := bp.checkLane(bp.partitionOf(api.InstanceRef{Hub: in.ref.Hub, ID: to}), detached); err != nil {
			return err
		}
	}
	return nil
}

// checkEntity reports why an instance cannot signal an entity now.
func (bp *backpressure) checkEntity(in *loadedInstance, target api.InstanceRef) error {
	full := bp.full[target]
	switch {
	case full == nil || in.entity != nil: // the operations of an entity were told; see above
	case in.record.Sections == 0:
		return &noRoomError{entityName(target), fmt.Sprintf("it signals entity %s, whose inbox is full", target.ID)}
	case full.backlog.operations >= 2*int64(bp.cfg.Limits.FullEvents) || full.backlog.bytes >= 2*int64(bp.cfg.Limits.FullBytes):
		return fmt.Errorf("%w: %s has %s waiting", errFlooded, target.ID, full.backlog)
	}
	return nil
}

// checkLane reports why nothing more can be sent to a partition now, or why no detached
// orchestration can be started there.
func (bp *backpressure) checkLane(to uint32, detached bool) error {
	switch lane := bp.lanes.outLane(to); {
	case bp.lanes.outstanding(lane) >= int64(bp.cfg.Limits.LaneMessages):
		lane.senders.held = true
		return &noRoomError{laneName(to), fmt.Sprintf("it sends to partition %d, where too many earlier messages have not arrived yet", to)}
	case detached && bp.lanes.outstandingStarts(lane) >= bp.cfg.Limits.LaneStarts:
		lane.starters.held = true
		return &noRoomError{startsName(to), fmt.Sprintf("it starts orchestrations in partition %d, where too many earlier starts have not arrived yet", to)}
	}
	return nil
}

// partitionOf returns the partition of an instance.
func (bp *backpressure) partitionOf(ref api.InstanceRef) uint32 {
	if bp.cfg.PartitionOf == nil {
		return bp.cfg.Partition
	}
	return bp.cfg.PartitionOf(history.SlotOf(ref.Hub, ref.ID))
}

// failedFlooding is recorded in place of an episode that failed with [errFlooded].
func failedFlooding(err error) history.Episode {
	return endEpisode(&history.ExecutionCompleted{
		Status:  history.Failed,
		Failure: &history.Failure{Type: history.FailureFlooded, NonRetriable: true, Message: err.Error()},
	})
}

// heldSenders holds what is known of the instances that are parked because a lane is full.
type heldSenders struct {
	held bool   // there may be some
	from []byte // as in [fullEntity]
}

// lanesDue: senders continue when half of the messages in a full lane have arrived.
func (bp *backpressure) lanesDue() time.Duration {
	for _, lane := range bp.lanes.outLanes {
		if bp.mayReleaseSenders(lane) || bp.mayReleaseStarters(lane) {
			return atOnce
		}
	}
	return never
}

func (bp *backpressure) mayReleaseSenders(lane *outLane) bool {
	return lane.senders.held && bp.lanes.outstanding(lane) <= int64(bp.cfg.Limits.LaneMessages)/2
}

func (bp *backpressure) mayReleaseStarters(lane *outLane) bool {
	return lane.starters.held && bp.lanes.outstandingStarts(lane) <= bp.cfg.Limits.LaneStarts/2
}

// retryForLanes tries the instances again that are parked because a lane was full.
func (bp *backpressure) retryForLanes() error {
	for _, lane := range bp.lanes.outLanes {
		if bp.mayReleaseSenders(lane) {
			bp.parking.scanWaitingForLane(laneName(lane.to), &lane.senders)
		}
		if bp.mayReleaseStarters(lane) {
			bp.parking.scanWaitingForLane(startsName(lane.to), &lane.starters)
		}
	}
	return nil
}

// isStillFull reports whether a scan of parked instances is in vain, because their entity or
// lane is full again. The next scan begins where this one stopped.
func (bp *backpressure) isStillFull(scan *parkedScan) bool {
	if scan.lane != nil {
		if scan.lane.held && scan.lane.from == nil {
			scan.lane.from = scan.from
		}
		return scan.lane.held
	}
	if scan.entity == nil {
		return false
	}
	full := bp.full[*scan.entity]
	if full != nil && full.from == nil {
		full.from = scan.from
	}
	return full != nil
}
