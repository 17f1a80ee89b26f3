package leader

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// retention purges instances that ended long ago, as the settings of their task hub say. It walks
// through the ended instances of each task hub from the oldest on, once for each status with a
// retention, and remembers how far it is. So instances that stay are read once in a leadership, however
// many stand in front of one that is due.
type retention struct {
	*base
	instances *instances

	lookAt time.Duration // the next look begins or continues no earlier, by the loop's uptime
	next   time.Time     // by the partition's clock: the first instance that stays may be due; zero: none stays
	looks  bool          // a look is under way
	hub    history.TaskHub
	left   []history.Status // of hub
	// The wall clock has been steady since steadySince, by the loop's uptime: it began at the time clock.
	steadySince time.Duration
	clock       time.Time
	archives    archives
	blocked     int // task hubs that this look has left out, because of their archives
	done        map[endedKey]partition.Ended
}

// endedKey names the ended instances of a task hub with the same status.
type endedKey struct {
	hub    history.TaskHub
	status history.Status
}

const (
	// retentionPause is the shortest pause between two looks.
	retentionPause = 5 * time.Second
	// purgedAtOnce is how many instances a step purges. The loop then rests from this work for at least
	// purgeRest, and for ten times as long as the step took.
	purgedAtOnce = 64
	purgeRest    = 50 * time.Millisecond
	// maxRemembered is for how many task hubs and statuses it is remembered how far retention is.
	maxRemembered = 100_000
	// clockTrust is how long the wall clock must have been steady before anything is purged. A clock that
	// is ahead would purge for good what is to stay. Within this time, the node finds out if it is the only
	// one with this time, and then purges nothing.
	clockTrust = time.Minute
	maxJump    = 10 * time.Second
)

func (r *retention) due() time.Duration {
	switch {
	case !r.listed: // old instances would appear behind the place that is remembered
		return never
	case r.archives.writing != nil:
		return r.archives.giveUpAt
	case r.looks || r.state.Ended:
		return r.lookAt
	case r.next.IsZero():
		return never
	}
	return max(r.lookAt, r.uptime+r.next.Sub(r.now))
}

// settingsChanged begins a new look, because instances may be due earlier now.
func (r *retention) settingsChanged() {
	r.state.Ended = true
	if !r.looks {
		r.lookAt = atOnce
	}
}

// step purges some instances, or finds the next task hub.
func (r *retention) step() error {
	if r.archives.writing != nil {
		r.archives.giveUp()
	}
	if !r.looks {
		r.looks, r.state.Ended = true, false
		r.hub, r.left, r.next, r.blocked = "", nil, time.Time{}, 0
		if len(r.done) >= maxRemembered {
			clear(r.done)
		}
	}
	if len(r.left) > 0 {
		return r.purgePage()
	}
	hub, err := partition.NextEndedHub(&r.state, r.cfg.Partition, r.hub)
	if err != nil {
		return err
	}
	if r.hub = hub; hub == "" {
		r.looks, r.lookAt, r.stats.HubsBlocked = false, r.uptime+retentionPause, r.blocked
		return nil
	}
	for _, status := range []history.Status{history.Completed, history.Failed, history.Canceled, history.Terminated} {
		if r.cfg.Hub(hub).Retain.Of(status) > 0 {
			r.left = append(r.left, status)
		}
	}
	return nil
}

// trustedAt returns from when on the wall clock can be trusted, by the loop's uptime.
func (r *retention) trustedAt() time.Duration {
	if began := r.cfg.Clock().Add(-r.uptime); r.clock.IsZero() || began.Sub(r.clock) > maxJump {
		r.steadySince, r.clock = r.uptime, began
	}
	return r.steadySince + clockTrust
}

// purgePage purges the next instances of the task hub with the first status in r.left.
func (r *retention) purgePage() error {
	began := r.elapsed()
	key := endedKey{r.hub, r.left[0]}
	settings := r.cfg.Hub(r.hub)
	stay := settings.Retain.Of(key.status)
	if stay == 0 { // the settings have changed
		r.left = r.left[1:]
		return nil
	}
	archive := r.archives.known[settings.Archive]
	if archive.retryAt > r.uptime { // other task hubs need not wait for it
		r.left, r.blocked = nil, r.blocked+1
		if again := r.now.Add(archiveRetry); r.next.IsZero() || again.Before(r.next) {
			r.next = again
		}
		return nil
	}
	// The clock of the partition may be ahead, because that of an earlier leader was wrong.
	until := r.now.Add(-stay)
	if wall := r.cfg.Clock(); wall.Before(r.now) {
		until = wall.Add(-stay)
	}
	at, rows, finished := r.done[key], 0, true
	next := r.now.Add(stay) // whatever ends from now on is not due earlier
	most := purgedAtOnce
	if settings.Archive != "" && len(archive.has) == 0 {
		most = rowsPerPage // they go into one file
	}
	last := at
	var due []partition.Ended
	err := partition.ReadEnded(&r.state, r.cfg.Partition, r.hub, time.Time{}, time.Time{}, at, func(e partition.Ended) (bool, error) {
		// A restore begins the time again. Otherwise an old backup would be purged before anybody sees it.
		if ended := later(e.Completed, r.restored.At); ended.After(until) {
			next = ended.Add(stay)
			return false, nil
		}
		last = e
		if e.Status == key.status {
			due = append(due, e)
		}
		rows++
		finished = rows < rowsPerPage && len(due) < most
		return finished, nil
	})
	if err != nil {
		return err
	}
	if trusted := r.trustedAt(); len(due) > 0 && trusted > r.uptime {
		r.lookAt = trusted
		return nil
	}
	if settings.Archive != "" && len(due) > 0 && !archive.has[due[0]] {
		r.archives.write(settings.Archive, due)
		return nil
	}
	for _, e := range due {
		if settings.Archive != "" && !archive.has[e] {
			last, finished = at, false
			break
		}
		if r.logBusy() {
			last, finished = at, false
			break
		}
		purged, err := r.purge(e)
		if err != nil {
			return err
		}
		if !purged { // the next look comes back to it
			last, finished, next = at, true, r.now
			break
		}
		delete(archive.has, e)
		at = e
	}
	r.done[key] = last
	if finished {
		r.left = r.left[1:]
		if r.next.IsZero() || next.Before(r.next) {
			r.next = next
		}
	}
	r.lookAt = r.uptime + 10*(r.elapsed()-began)
	if len(due) > 0 {
		r.lookAt += purgeRest
	}
	return nil
}

// purge deletes an ended instance. It returns false if something still needs the instance.
func (r *retention) purge(e partition.Ended) (bool, error) {
	in, err := r.instances.load(InstanceRef{e.Hub, e.ID})
	if err != nil {
		return false, err
	}
	if in.record == nil || in.fresh || !in.record.Status.Ended() || !in.record.Completed.Equal(e.Completed) {
		return true, nil // it was purged or started again
	}
	if in.job != nil || in.queued || in.unapplied > 0 || len(in.queries) > 0 {
		return false, nil
	}
	if err := r.instances.purge(in); err != nil {
		return false, err
	}
	r.stats.Purged++
	return true, r.proposeIfFull()
}
