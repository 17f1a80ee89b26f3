package leader

import "github.com/reprise-run/reprise/partition"

// The leaders of a node count their loaded instances in one pool. They do not ask for room. If the pool is full,
// they unload idle instances, and load few others by themselves.

// About how much memory a loaded instance takes with its record, a message that waits with a short payload, and an
// entry of a list in the record.
const (
	instanceBytes = 1400
	waitingBytes  = 640
	entryBytes    = 64
)

// fewInstances is how many idle instances a leader keeps while the pool is full, if they have less than fewBytes.
// Other partitions may have filled it.
const (
	fewInstances = 64
	fewBytes     = 1 << 20
)

// footprint returns about how much memory an instance takes, without its job and its attempts.
func (in *loadedInstance) footprint() int {
	n := instanceBytes + 2*len(in.ref.ID) + waitingBytes*len(in.messages) + in.unstoredBytes + in.payloads.Bytes()
	if in.entity != nil {
		n += waitingBytes * in.entity.waiting
	}
	if r := in.record; r != nil {
		n += len(r.Parked.Why.Subject) + len(r.Parked.Recorded) + len(r.Parked.Decided) + len(r.Parked.Site)
		n += len(r.Parked.Reason) + len(r.SuspendReason) + len(r.Above.By) + len(r.Above.Reason) + len(r.CancelReason) + len(r.Trace.State)
		n += entryBytes * (2*len(r.Awaits) + len(r.Looks.Earlier) + 2*len(r.Updates) + 2*len(r.Untaken) + 2*len(r.OldestUnread) + 2*len(r.Skipped) + 2*len(r.Backlog) + 2*len(r.Inherited()) + 8*len(r.Retries) + 2*r.Bases() + 3*len(r.Earlier) + 6*r.HeldSteps())
		for key, value := range r.Tags {
			n += entryBytes + len(key) + len(value)
		}
	}
	return n
}

// recount notes how much memory an instance takes now.
func (is *instances) recount(in *loadedInstance) {
	n := in.footprint()
	is.bytes += int64(n - in.counted)
	in.counted = n
}

// unload drops an instance from memory.
func (is *instances) unload(in *loadedInstance) {
	if in.idle != nil {
		is.wake(in)
	}
	is.bytes -= int64(in.counted)
	in.counted = 0
	delete(is.loaded, in.ref)
}

// wake takes an instance out of the idle ones.
func (is *instances) wake(in *loadedInstance) {
	is.idle.Remove(in.idle)
	is.idleBytes -= in.counted
	in.idle = nil
}

// report tells the pool what the instances take. It unloads those that are idle for longest while the pool is more than
// three quarters full; the rest is for those that have work.
func (is *instances) report() {
	pool := is.cfg.Memory.Instances
	if is.bytes > is.reported {
		room := pool.Size()/4*3 - pool.Used() + is.reported
		for is.bytes > room && (is.idle.Len() > fewInstances || is.idle.Len() > 1 && is.idleBytes > fewBytes) {
			is.unload(is.idle.Front().Value.(*loadedInstance))
		}
	}
	pool.Add(is.bytes - is.reported)
	is.reported = is.bytes
	is.runnable.short = is.bytes > fewBytes && pool.Full()
}

// fewRunnable is how many instances may wait in memory for a turn while the pool is full.
const fewRunnable = 512

// limit returns how many instances may wait in memory for a turn. The others are left to the ready list.
func (tq *turnQueues) limit() int {
	if tq.short {
		return min(tq.cfg.Limits.Runnable, fewRunnable)
	}
	return tq.cfg.Limits.Runnable
}

// omitPayloads lets go of the payloads of stored messages. No job may have them.
func omitPayloads(all []*message) {
	for _, m := range all {
		m.OmitPayload()
	}
}

// restorePayloads reads the payloads of the messages that a turn takes.
func (is *instances) restorePayloads(in *loadedInstance, all []*message) error {
	for _, m := range all {
		if err := partition.RestorePayload(&is.state, in.addr, &m.InboxMessage); err != nil {
			return err
		}
	}
	return nil
}
