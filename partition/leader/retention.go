package leader

import (
	"cmp"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// retention purges instances that ended long ago, as the settings of their task hub say. It walks
// through the ended instances of each task hub from the oldest on, once for each status with a
// retention, and remembers how far it is. So instances that stay are read once in a leadership, however
// many stand in front of one that is due. A run that [partition.Record.IsKept] is never due.
type retention struct {
	sweeper
	archives archives
	done     map[endedKey]partition.Ended

	looks   bool      // a look is under way
	next    time.Time // by the partition's clock: the first instance that stays may be due; zero: none stays
	blocked int       // task hubs that this look has left out, because of their archives
	// Since when the oldest instance is due that this look, or the last one, has left behind.
	missed, missedBefore time.Time
	// A look takes only what was due when it began. Otherwise it might never leave a busy task hub.
	asOf     time.Time
	nextLook time.Duration // at the earliest, by the loop's uptime
	late     time.Time     // the earliest end that may have appeared before a place in done; zero: none
	// spared is the earliest end of the runs that stay for their schedules. A look from askAgain on goes back to it.
	spared, askAgain time.Time

	hub     history.TaskHub
	left    []history.Status // of hub; the walk is for the first one
	skipped partition.Ended  // where the walk is, if it has left an instance behind; done stays before that
}

// endedKey names the ended instances of a task hub with the same status.
type endedKey struct {
	hub    history.TaskHub
	status history.Status
}

// maxRemembered is for how many task hubs and statuses it is remembered how far retention is.
const maxRemembered = 100_000

func (r *retention) due() time.Duration {
	switch {
	case !r.listed: // old instances would appear behind the place that is remembered
		return never
	case r.busy:
		return never
	case r.archives.writing != nil:
		return r.archives.giveUpAt
	case r.looks:
		return max(r.lookAt, r.pacer.Due(purgedAtOnce))
	case r.state.Ended:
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

// ended notes that the end of an instance is applied. It has the time at which its turn began, which may be long ago.
func (r *retention) ended(at time.Time) {
	r.pacer.Earn(2)
	if r.now.Sub(at) >= history.MinRetention {
		r.late, r.state.Ended = earliest(r.late, at), true
	}
}

func (r *retention) beginLook() {
	r.looks, r.state.Ended = true, false
	r.hub, r.left, r.next, r.blocked = "", nil, time.Time{}, 0
	r.missed, r.asOf, r.nextLook = time.Time{}, r.safeNow(), r.uptime+retentionPause
	if len(r.done) >= maxRemembered {
		clear(r.done)
	}
	if !r.now.Before(r.askAgain) {
		r.late, r.spared, r.askAgain = earliest(r.late, r.spared), time.Time{}, time.Time{}
	}
	if r.late.IsZero() {
		return
	}
	for key, place := range r.done {
		if !place.Completed.Before(r.late) {
			place.Completed = r.late.Add(-1)
			r.done[key] = place
		}
	}
	r.late = time.Time{}
}

// step purges some instances, or finds the next task hub.
func (r *retention) step() error {
	if r.archives.writing != nil {
		r.archives.giveUp()
	}
	if !r.looks {
		r.beginLook()
	}
	if len(r.left) > 0 {
		r.walk()
		return nil
	}
	hub, err := partition.NextEndedHub(&r.state, r.cfg.Partition, r.hub)
	if err != nil {
		return err
	}
	if r.hub = hub; hub == "" {
		r.looks, r.lookAt, r.stats.HubsBlocked = false, r.nextLook, r.blocked
		r.missedBefore, r.next = r.missed, earliest(r.next, r.askAgain)
		r.pacer.Trim(0) // what ends from now on pays for the next look
		return nil
	}
	for _, status := range []history.Status{history.Completed, history.Failed, history.Canceled, history.Terminated} {
		if r.cfg.Hub(hub).Retain.Of(status) > 0 {
			r.left = append(r.left, status)
		}
	}
	return nil
}

// endedPage is a part of a walk.
type endedPage struct {
	due   []partition.Ended
	last  partition.Ended // that was read
	stays time.Time       // when the first instance has ended that is not due; zero: the walk goes on
	// spared is when the first run has ended that is due, and stays for its schedule.
	spared time.Time
}

// walk reads the next page of the task hub.
func (r *retention) walk() {
	key, settings := endedKey{r.hub, r.left[0]}, r.cfg.Hub(r.hub)
	stay := settings.Retain.Of(key.status)
	if stay == 0 { // the settings have changed
		r.endWalk(time.Time{})
		return
	}
	until, restored, trusted, most := earliest(r.asOf, r.safeNow()).Add(-stay), r.restored.At, r.trustedAt(), r.pacer.Page(purgedAtOnce)
	if archive := r.archives.known[settings.Archive]; archive.retryAt > 0 {
		most = archivedPerFile // or each try would write the other files of the page again
	} else if settings.Archive != "" {
		most = max(most, archivedPerFile, len(archive.has))
	}
	page := endedPage{last: cmp.Or(r.skipped, r.done[key]), stays: r.now} // whatever ends from now on is not due earlier
	rows, began := 0, r.uptime
	add := func(e partition.Ended) (bool, error) {
		// A restore begins the time again. Otherwise an old backup would be purged before anybody sees it.
		if ended := later(e.Completed, restored); ended.After(until) {
			page.stays = ended
			return false, nil
		}
		if rows++; len(page.due) == most || rows > 4*maxPurgeBatch {
			page.stays = time.Time{}
			return false, nil
		}
		if page.last = e; e.Status == key.status && !e.Kept {
			page.due = append(page.due, e)
		}
		return true, nil
	}
	r.readPage(func() error {
		err := r.purger.reader.read(func(s partition.Reader) error {
			return partition.ReadEnded(s, r.cfg.Partition, key.hub, time.Time{}, time.Time{}, page.last, add)
		})
		if err != nil {
			return err
		}
		return r.spareLastResults(key, &page)
	}, func() {
		if !page.spared.IsZero() {
			r.spared = earliest(r.spared, page.spared)
			r.askAgain = earliest(r.askAgain, r.now.Add(min(max(stay, shortestSparing), longestSparing)))
		}
		if len(page.due) > 0 {
			r.behind = later(page.due[0].Completed, restored).Add(stay)
			if r.lookAt = trusted; trusted > began || settings.Archive != "" && !r.keepArchived(&page, settings.Archive) {
				return
			}
		}
		if len(page.due) >= purgedAtOnce {
			r.nextLook = min(r.nextLook, began+busyRetentionPause)
		}
		r.purgePage(page.due, max(len(page.due), 1), settings, r.purge, func(all bool) {
			if all && r.skipped.ID == "" {
				r.done[key] = page.last
			} else { // the next look comes back
				r.skipped, r.missed, r.next = page.last, earliest(r.missed, r.behind), r.now
			}
			if !page.stays.IsZero() {
				r.endWalk(page.stays.Add(stay))
			}
		})
	})
}

// keepArchived cuts a page off where the archive ends. If that would leave nothing, it has the page archived, and
// returns false. The page is read again afterwards.
func (r *retention) keepArchived(page *endedPage, dir string) bool {
	archive := r.archives.known[dir]
	switch n := slices.IndexFunc(page.due, func(e partition.Ended) bool { return !archive.has[e] }); {
	case archive.retryAt > r.uptime: // other task hubs need not wait for it
		r.left, r.blocked, r.missed = r.left[:1], r.blocked+1, earliest(r.missed, r.behind)
		r.endWalk(r.now.Add(archiveRetry))
		return false
	case n == 0:
		r.archives.write(dir, page.due)
		return false
	case n > 0:
		*page = endedPage{due: page.due[:n], last: page.due[n-1]}
	}
	delete(r.archives.known, dir)
	return true
}

// endWalk goes on to the next status. next is when this one may have something due.
func (r *retention) endWalk(next time.Time) {
	r.left, r.skipped, r.behind, r.next = r.left[1:], partition.Ended{}, time.Time{}, earliest(r.next, next)
}

// lag returns for how long the oldest instance has been due that retention knows of.
func (r *retention) lag() time.Duration {
	return r.lagSince(earliest(r.behind, r.missed, r.missedBefore))
}

func (r *retention) purge(e partition.Ended) (bool, error) { return r.remove(e, partition.Expired) }

// remove deletes an ended instance. It returns false if something still needs the instance.
func (r *retention) remove(e partition.Ended, why partition.Deletion) (bool, error) {
	in, err := r.purger.instances.load(api.InstanceRef{Hub: e.Hub, ID: e.ID})
	if err != nil {
		return false, err
	}
	if in.record == nil || in.fresh || !in.record.Status.Ended() || !in.record.Completed.Equal(e.Completed) {
		return true, nil // it was purged or started again
	}
	if why == partition.Expired && in.record.HasUnread() { // it has ended under an older release
		return true, r.purger.instances.keepUnread(in)
	}
	if in.job != nil || in.queued || in.unapplied > 0 || len(in.queries) > 0 {
		return false, nil
	}
	if err := r.purger.instances.purge(in, why); err != nil {
		return false, err
	}
	r.stats.Purged++
	return true, r.proposeIfFull()
}
