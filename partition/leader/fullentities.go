package leader

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// fullEntity is what this partition knows of a full entity in any partition.
type fullEntity struct {
	backlog backlog // when this partition last heard of it
	// from is where the next scan of the instances that wait for the entity begins. Those
	// before it were tried last. Nil: at the first.
	from []byte
}

const (
	// askInterval is how often the leader asks whether full entities have room again.
	askInterval = 250 * time.Millisecond
	// maxAsked bounds the entities in one question.
	maxAsked = 1000
)

// isFull reports whether an entity with this backlog is full.
func (bp *backpressure) isFull(b backlog) bool {
	return b.operations >= int64(bp.cfg.Limits.FullEvents) || b.bytes >= int64(bp.cfg.Limits.FullBytes)
}

// hasRoom reports whether an entity that was full has room again.
func (bp *backpressure) hasRoom(b backlog) bool {
	return b.operations <= int64(bp.cfg.Limits.FullEvents)/2 && b.bytes <= int64(bp.cfg.Limits.FullBytes)/2
}

// markFull notes a full entity. It counts as full until [backpressure.updateFull] hears
// that it has room.
func (bp *backpressure) markFull(ref api.InstanceRef, b backlog) {
	full := bp.full[ref]
	if full == nil {
		full = &fullEntity{}
		bp.full[ref] = full
		if len(bp.full) == 1 {
			bp.askAt = bp.uptime + askInterval
		}
		bp.logger.Warn("entity is full", "entity", ref.String(), "waiting", b.operations, "bytes", b.bytes)
	}
	full.backlog = b
}

// markIfFull notes an entity of this partition if it is full.
func (bp *backpressure) markIfFull(in *loadedInstance) {
	if b := backlogOf(in); bp.isFull(b) {
		bp.markFull(in.ref, b)
	}
}

// releaseIfRoom releases the senders of an entity of this partition if it has room again.
func (bp *backpressure) releaseIfRoom(in *loadedInstance) {
	if bp.full[in.ref] != nil && bp.hasRoom(backlogOf(in)) {
		bp.updateFull([]api.InstanceRef{in.ref}, nil)
	}
}

// appendIfFull appends an entity of this partition to all, if it is full and not there yet.
func (bp *backpressure) appendIfFull(all []FullEntity, ref api.InstanceRef) []FullEntity {
	full := bp.full[ref]
	if full == nil || slices.ContainsFunc(all, func(other FullEntity) bool { return other.Entity == ref }) {
		return all
	}
	return append(all, FullEntity{ref, full.backlog.operations, full.backlog.bytes})
}

// fullAmong returns those of the given entities of this partition that have no room.
func (bp *backpressure) fullAmong(refs []api.InstanceRef) ([]FullEntity, error) {
	var all []FullEntity
	for _, ref := range refs {
		if !ref.ID.IsEntity() {
			continue
		}
		in, err := bp.instances.load(ref)
		if err != nil {
			return nil, err
		}
		if b := backlogOf(in); !bp.hasRoom(b) {
			all = append(all, FullEntity{ref, b.operations, b.bytes})
		}
	}
	return all, nil
}

// fullEntitiesIn returns the full entities of a task hub, sorted.
func (bp *backpressure) fullEntitiesIn(hub history.TaskHub) (ids []history.InstanceID) {
	for ref := range bp.full {
		if ref.Hub == hub {
			ids = append(ids, ref.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

func (bp *backpressure) entitiesDue() time.Duration {
	if len(bp.full) == 0 {
		return never
	}
	return bp.askAt
}

// askForRoom asks the partitions of full entities which of them have room again.
func (bp *backpressure) askForRoom() error {
	bp.askAt = bp.uptime + askInterval
	refs := slices.SortedFunc(maps.Keys(bp.full), func(a, b api.InstanceRef) int {
		return cmp.Or(cmp.Compare(a.Hub, b.Hub), cmp.Compare(a.ID, b.ID))
	})
	byPartition := make(map[uint32][]api.InstanceRef)
	for _, ref := range refs {
		to := bp.partitionOf(ref)
		if len(byPartition[to]) < maxAsked { // the others follow when some of these have room
			byPartition[to] = append(byPartition[to], ref)
		}
	}
	if own := byPartition[bp.cfg.Partition]; own != nil {
		still, err := bp.fullAmong(own)
		if err != nil {
			return err
		}
		bp.updateFull(own, still)
	}
	for _, lane := range bp.lanes.outLanes {
		asked := byPartition[lane.to]
		if lane.to == bp.cfg.Partition || lane.asking || asked == nil {
			continue
		}
		lane.asking = true
		bp.cfg.Transport.Send(LaneRun{From: bp.cfg.Partition, To: lane.to, Cut: bp.cut, Asked: asked}, func(answer LaneAnswer, err error) {
			_ = bp.inputs.push(&roomReply{lane, asked, answer, err}, internalInputs) // fails only if the loop has ended
		})
	}
	return nil
}

// roomReply is an input: which entities of another partition are still full.
type roomReply struct {
	lane   *outLane
	asked  []api.InstanceRef
	answer LaneAnswer
	err    error
}

func (r *roomReply) fail() {}

func (r *roomReply) handle(l *loop) error {
	r.lane.asking = false
	if r.err == nil {
		l.backpressure.updateFull(r.asked, r.answer.Full)
	}
	return nil
}

// updateFull takes the answer to a question: which of the entities that it asked about are
// still full. The senders of the others are tried again.
func (bp *backpressure) updateFull(asked []api.InstanceRef, still []FullEntity) {
	isStill := make(map[api.InstanceRef]bool, len(still))
	for _, e := range still {
		isStill[e.Entity] = true
		bp.markFull(e.Entity, backlog{e.Waiting, e.Bytes})
	}
	for _, ref := range asked {
		if full := bp.full[ref]; full != nil && !isStill[ref] {
			delete(bp.full, ref)
			bp.parking.scanWaitingForRoom(entityName(ref), parkedScan{entity: &ref}, full.from)
		}
	}
}
