package leader

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/partition"
)

// requestTurn queues an instance for a turn. It does nothing while an episode runs, because the
// end of the episode looks for new messages itself.
func (is *instances) requestTurn(in *loadedInstance) {
	if in.resting || in.job != nil && in.job.queries == nil {
		return
	}
	in.wantsTurn = true
	is.queue(in)
}

// retry requests a turn for a parked instance, and counts it until the turn begins.
func (is *instances) retry(in *loadedInstance) {
	is.requestTurn(in)
	if in.queued && !in.inLine && !in.retried {
		in.retried = true
		is.retried++
	}
}

// queue queues an instance for what it has to do: answer queries, or take a turn.
func (is *instances) queue(in *loadedInstance) {
	if !in.queued && in.job == nil && !in.resting {
		in.queued = true
		is.runnable = append(is.runnable, in)
	}
}

// nextRunnable takes the next instance out of the queue, which must not be empty.
func (is *instances) nextRunnable() *loadedInstance {
	in := is.runnable[0]
	is.runnable[0] = nil
	is.runnable = is.runnable[1:]
	in.queued = false
	if in.retried {
		in.retried = false
		is.retried--
	}
	return in
}

// continueWithRest requests the next turn if messages have come since the last one began.
func (is *instances) continueWithRest(in *loadedInstance) {
	if len(in.messages) > 0 {
		is.requestTurn(in)
		if slices.ContainsFunc(in.messages, func(m *message) bool { return m.Number == 0 }) {
			is.storeLater(in)
		}
	}
}

// readyDue: the leader reads the ready list while it has room for the instances.
func (is *instances) readyDue() time.Duration {
	return dueIf(is.nextReady != nil && len(is.runnable) < is.cfg.Limits.Runnable)
}

// loadReady reads the next page of the ready list, and requests turns for its instances.
func (is *instances) loadReady() error {
	_, to := partition.TableRange(is.cfg.Partition, partition.TableReady)
	var refs []InstanceRef
	next, err := is.state.page(is.nextReady, to, func(key, _ []byte) (bool, error) {
		addr, _, err := partition.ParseAddress(key)
		refs = append(refs, InstanceRef{addr.Hub, addr.ID})
		return true, err
	})
	if err != nil {
		return err
	}
	for _, ref := range refs {
		in, err := is.load(ref)
		if err != nil {
			return err
		}
		if in.record != nil && in.job == nil && in.record.Stored > 0 && !in.record.IsHeld() {
			is.requestTurn(in)
		}
	}
	is.nextReady = next
	return nil
}

// restAfterFailure is how long an instance waits after an episode that failed for a reason that
// may pass, such as a lost connection.
const restAfterFailure = 250 * time.Millisecond

// retryLater stores the messages of an instance and requests another turn after a while. If too
// many instances rest already, it leaves this one to the ready list.
func (is *instances) retryLater(in *loadedInstance) error {
	if err := is.store(in); err != nil {
		return err
	}
	if is.manyRest() && in.record.Ready {
		in.messages, in.inboxLoaded = nil, false
		in.entity.unload()
		is.leftReady = true
		return nil
	}
	in.resting = true
	is.resting = append(is.resting, waitingInstance{in, is.uptime})
	return nil
}

// manyRest reports whether no more instances should be tried that may have to rest.
func (is *instances) manyRest() bool { return len(is.resting) >= is.cfg.Limits.Runnable }

func (is *instances) restedDue() time.Duration {
	if len(is.resting) == 0 {
		return never
	}
	return is.resting[0].since + restAfterFailure
}

// retryRested requests turns for the instances that have waited for long enough.
func (is *instances) retryRested() error {
	for is.restedDue() <= is.uptime {
		in := is.resting[0].instance
		is.resting = is.resting[1:]
		in.resting = false
		is.checkIdle(in)
		is.requestTurn(in)
	}
	if is.leftReady && is.nextReady == nil && !is.manyRest() {
		is.leftReady = false
		is.recover()
	}
	return nil
}
