package leader

import (
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/background"
	"github.com/reprise-run/reprise/partition"
)

// hubDeletion deletes everything in the task hubs that are being deleted, a few instances at a time. What
// is deleted is not there any more, so a new leader goes on where the old one has stopped.
type hubDeletion struct {
	*base
	instances *instances
	entities  *entities
	episodes  *episodes
	retention *retention
	limiters  *limiters
	purger    *purger          // nil: a step purges by itself
	pending   int              // in the purger
	pacer     background.Pacer // of the purges

	hubs     []history.TaskHub // that are left in this round
	lookAt   time.Duration     // when the next step may begin, by the loop's uptime
	known    bool              // there may be task hubs to delete
	clearing bool              // the last step did more than purge, so the next one does not wait for the purges
	// after is the last ended instance that was deleted. Reading on from there avoids the traces of
	// deleted rows, which slow a read down until the store is compacted.
	after partition.Ended
	// freedUntil says for each task hub where [hubDeletion.freeIDs] goes on.
	freedUntil map[history.TaskHub][]byte
}

// deletionPause is the pause before the next round. Messages of other partitions may have arrived then.
const deletionPause = time.Second

// purgeRest is the shortest pause after a step that has read and deleted rows in the loop.
const purgeRest = 50 * time.Millisecond

func (d *hubDeletion) due() time.Duration {
	switch {
	case !d.known:
		return never
	case d.clearing:
		return d.lookAt
	}
	return max(d.lookAt, d.purgesDue())
}

func (d *hubDeletion) purgesDue() time.Duration {
	if d.pending > 0 {
		return never
	}
	return d.pacer.Due(purgedAtOnce)
}

// settingsChanged begins a new round.
func (d *hubDeletion) settingsChanged() {
	d.known, d.hubs, d.after, d.lookAt = true, nil, partition.Ended{}, atOnce
}

// step ends or deletes some instances of a task hub.
func (d *hubDeletion) step() error {
	if len(d.hubs) == 0 {
		d.hubs = d.cfg.DeletedHubs()
		d.known = len(d.hubs) > 0
		return nil
	}
	allPurged := false
	if d.purgesDue() <= d.uptime {
		d.pacer.Begin(d.elapsed())
		purged, err := d.purgeSome(d.hubs[0])
		if err != nil {
			return err
		}
		d.restIfDone()
		allPurged = purged == 0
	}
	cleared, err := d.clearSome(d.hubs[0])
	if err != nil {
		return err
	}
	d.lookAt, d.clearing = d.uptime+purgeRest, cleared > 0
	if d.clearing || !allPurged {
		return nil
	}
	d.after = partition.Ended{}
	if d.hubs = d.hubs[1:]; len(d.hubs) == 0 {
		d.lookAt = d.uptime + deletionPause
	}
	return nil
}

// restIfDone ends a page of purges, unless the purger still works on it.
func (d *hubDeletion) restIfDone() {
	if d.pending == 0 {
		d.pacer.End(d.cfg.Background, d.elapsed(), 0)
	}
}

// deleteSome ends or deletes some instances, and returns how many. What it ends stays until the next call, so that
// readers can see the end.
func (d *hubDeletion) deleteSome(hub history.TaskHub) (int, error) {
	purged, err := d.purgeSome(hub)
	if err != nil {
		return purged, err
	}
	cleared, err := d.clearSome(hub)
	return purged + cleared, err
}

// clearSome terminates some orchestrations, deletes some of everything else, and returns how many.
func (d *hubDeletion) clearSome(hub history.TaskHub) (done int, err error) {
	for _, some := range []func(history.TaskHub) (int, error){d.endSome, d.deleteEntities, d.deleteFailedSignals, d.deleteDropped, d.limiters.deleteSome, d.deleteQueues, d.freeIDs, d.deleteBlobs} {
		n, err := some(hub)
		if err != nil {
			return done, err
		}
		done += n
	}
	return done, nil
}

// endSome terminates orchestrations that have not ended, and returns how many.
func (d *hubDeletion) endSome(hub history.TaskHub) (int, error) {
	var page []api.InstanceRef
	err := partition.ReadTallies(&d.state, d.cfg.Partition, hub, func(l partition.List, _ partition.Tally) (bool, error) {
		if l.Listing.Status().Ended() {
			return true, nil
		}
		from, to := partition.ListRange(d.cfg.Partition, l, history.ListPosition{})
		err := partition.Scan(&d.state, from, to, func(key, _ []byte) (bool, error) {
			_, p, err := partition.ParseListKey(key)
			page = append(page, api.InstanceRef{Hub: hub, ID: p.ID})
			return len(page) < purgedAtOnce, err
		})
		return len(page) < purgedAtOnce, err
	})
	if err != nil {
		return 0, err
	}
	reason := history.Payload(`"the task hub was deleted"`)
	return d.each(page, func(in *loadedInstance) (bool, error) {
		if in.record == nil || in.fresh || in.record.Status.Ended() {
			return false, nil
		}
		holdsChildren := in.record.PassedDown(in.ref.ID).By != "" // they must not wake up before they end
		return true, d.episodes.terminate(in, d.episodes.newTermination(reason, holdsChildren))
	})
}

// purgeSome deletes orchestrations that have ended, and returns how many.
func (d *hubDeletion) purgeSome(hub history.TaskHub) (purged int, err error) {
	var page []partition.Ended
	err = partition.ReadEnded(&d.state, d.cfg.Partition, hub, time.Time{}, time.Time{}, d.after, func(e partition.Ended) (bool, error) {
		page = append(page, e)
		return len(page) < purgedAtOnce, nil
	})
	if len(page) == 0 && d.after.ID != "" {
		d.after = partition.Ended{}
		return 1, err // look once more from the front, for those that were in use
	}
	for _, e := range page {
		if err != nil || d.logBusy() {
			break
		}
		if d.purger != nil {
			purged, d.after, d.pending = purged+1, e, d.pending+1
			d.purger.add(e.Address, func() (err error) {
				if d.pending--; !d.holdsAttempts() {
					_, err = d.retention.remove(e, partition.Purged)
				}
				d.restIfDone()
				return err
			})
			continue
		}
		var gone bool
		if gone, err = d.retention.remove(e, partition.Purged); gone {
			purged, d.after = purged+1, e
		}
	}
	return purged, err
}

// deleteEntities deletes entities that do not run, and returns how many. What waits for them is dropped:
// their code may be gone, or schedule the next operation for ever.
func (d *hubDeletion) deleteEntities(hub history.TaskHub) (int, error) {
	var page []api.InstanceRef
	err := partition.ListEntities(&d.state, d.cfg.Partition, hub, "", "", func(a partition.Address) (bool, error) {
		page = append(page, api.InstanceRef{Hub: hub, ID: a.ID})
		return len(page) < purgedAtOnce, nil
	})
	if err != nil {
		return 0, err
	}
	return d.each(page, func(in *loadedInstance) (bool, error) {
		if in.record == nil || in.job != nil || in.unapplied > 0 {
			return false, nil
		}
		if err := d.failCalls(in); err != nil {
			return false, err
		}
		if err := d.entities.empty(in); err != nil {
			return false, err
		}
		return true, d.instances.purge(in, partition.Purged)
	})
}

// each calls do with instances while the log has room, and returns how often that was true.
func (d *hubDeletion) each(refs []api.InstanceRef, do func(*loadedInstance) (bool, error)) (done int, err error) {
	for _, ref := range refs {
		if d.logBusy() {
			return done, nil
		}
		in, err := d.instances.load(ref)
		if err != nil {
			return done, err
		}
		changed, err := do(in)
		if err != nil {
			return done, err
		}
		if changed {
			done++
		}
		if err := d.proposeIfFull(); err != nil {
			return done, err
		}
	}
	return done, nil
}
