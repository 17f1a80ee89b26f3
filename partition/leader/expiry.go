package leader

import (
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// expiry deletes entities that have been idle for as long as their task hub allows. No list has them by that time,
// because each operation would pay for it. So it reads all records of the task hub, sweepsPerStay times in that time.
type expiry struct {
	sweeper
	hub     history.TaskHub    // empty: no look is under way
	sweeps  bool               // through hub
	after   history.InstanceID // in hub
	sweptAt map[history.TaskHub]time.Duration
}

const sweepsPerStay = 10

func (x *expiry) due() time.Duration {
	if x.busy || x.cfg.ShortestEntityStay == nil {
		return never
	}
	return max(x.lookAt, x.pacer.Due(purgedAtOnce))
}

func (x *expiry) settingsChanged() { x.lookAt = atOnce }

// step sweeps a page of entities, or finds the next task hub.
func (x *expiry) step() error {
	if x.sweeps {
		x.sweepPage()
		return nil
	}
	x.behind = time.Time{}
	if x.cfg.ShortestEntityStay() == 0 {
		x.hub, x.lookAt = "", never
		return nil
	}
	hub := x.hub
	x.readPage(func() error {
		return x.purger.reader.read(func(s partition.Reader) (err error) {
			hub, err = partition.NextEntityHub(s, x.cfg.Partition, hub)
			return err
		})
	}, func() {
		if x.hub, x.after = hub, ""; hub == "" {
			x.lookAt = x.uptime + max(x.cfg.ShortestEntityStay()/sweepsPerStay, retentionPause)
			if len(x.sweptAt) >= maxRemembered {
				clear(x.sweptAt)
			}
			return
		}
		last, swept := x.sweptAt[hub]
		x.sweeps = !swept || x.uptime-last >= x.cfg.Hub(hub).Retain.Entities/sweepsPerStay
		x.pacer.Trim(0)
	})
	return nil
}

func (x *expiry) sweepPage() {
	hub, after, settings, most := x.hub, x.after, x.cfg.Hub(x.hub), x.pacer.Page(purgedAtOnce)
	stay := settings.Retain.Entities
	until := x.safeNow().Add(-stay)
	if stay == 0 || x.restored.At.After(until) { // a restore begins the time again
		x.sweeps = false
		return
	}
	if x.lookAt = x.trustedAt(); x.lookAt > x.uptime {
		return
	}
	var page []partition.Ended // those that have expired get a time
	x.readPage(func() error {
		err := x.purger.reader.read(func(s partition.Reader) error {
			return partition.ListEntities(s, x.cfg.Partition, hub, "", after, func(a partition.Address) (bool, error) {
				page, after = append(page, partition.Ended{Address: a}), a.ID
				return len(page) < most, nil
			})
		})
		if err != nil {
			return err
		}
		return x.purger.readEach(len(page), func(s partition.Reader, i int) error {
			r, err := partition.ReadRecord(s, page[i].Address)
			if r == nil || r.InUse() || r.Updated.After(until) || strings.HasPrefix(r.Name, "@reprise.") {
				return err
			}
			failed, err := partition.HasFailedSignals(s, page[i].Address) // somebody may have to send them again
			if !failed {
				page[i].Completed = r.Updated
			}
			return err
		})
	}, func() {
		x.after, x.sweeps, x.sweptAt[hub], x.behind = after, len(page) == most, x.uptime, time.Time{}
		page = slices.DeleteFunc(page, func(e partition.Ended) bool { return e.Completed.IsZero() })
		for _, e := range page { // the wait for the next sweep is no lag
			x.behind = earliest(x.behind, later(e.Completed, x.restored.At).Add(stay+2*stay/sweepsPerStay))
		}
		x.purgePage(page, most, settings, x.expire, func(bool) {}) // the next sweep finds what stays
	})
}

// expire deletes an entity, unless it has been used since it was found.
func (x *expiry) expire(e partition.Ended) (bool, error) {
	in, err := x.purger.instances.load(api.InstanceRef{Hub: e.Hub, ID: e.ID})
	if err != nil || in.record == nil || inUse(in) || in.unapplied > 0 || !in.record.Updated.Equal(e.Completed) {
		return false, err
	}
	x.stats.Expired++
	return true, x.purger.instances.purge(in, partition.Expired)
}
