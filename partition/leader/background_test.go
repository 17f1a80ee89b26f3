package leader

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// busyTurns is how many turns make a node fully busy.
const busyTurns = 20

// beBusy runs turns that earn no credit for purges.
func (r *purgeRig) beBusy() {
	for range busyTurns {
		r.ok(r.Signal(r.t.Context(), api.SignalRequest{Entity: api.InstanceRef{Hub: "other", ID: "@counter@a"}, Operation: "add:1"}))
		r.pass(0)
	}
}

// Each kind of background work has a backlog on a slow disk, with and without a user's turns twice a second.
func TestBackgroundWorkGivesWay(t *testing.T) {
	const backlog = 3 * rowsPerPage
	each := func(r *purgeRig, do func(id string)) {
		r.ok(inParallel(backlog, func(i int) error { do(fmt.Sprint("o", i)); return nil }))
	}
	ended := func(r *purgeRig) { r.complete("o", backlog) }
	for name, c := range map[string]struct {
		fill, begin func(*purgeRig)
		table       partition.Table
		rows        int // in the end
	}{
		"retention": {ended, func(r *purgeRig) { r.retain(history.Retention{Completed: time.Second}, "") }, partition.TableEnded, 0},
		"job": {ended, func(r *purgeRig) {
			each(r, func(id string) {
				_, err := r.Purge(r.t.Context(), api.PurgeRequest{Instance: ref(id), Identity: api.RequestIdentity{ID: id, Sent: time.Now(), ByActivity: true}})
				r.ok(err)
			})
		}, partition.TableEnded, 0},
		"hub deletion": {ended, func(r *purgeRig) {
			r.settings.Store(&history.HubSettings{Deleted: true})
			r.HubsChanged()
		}, partition.TableEnded, 0},
		"expiry": {func(r *purgeRig) {
			each(r, func(id string) {
				r.ok(r.Signal(r.t.Context(), api.SignalRequest{Entity: ref("@counter@" + id), Operation: "add:1"}))
			})
		}, func(r *purgeRig) { r.retain(history.Retention{Entities: time.Hour}, "") }, partition.TableInstances, 1},
	} {
		// run returns how long the work took, and for how long its readers used the disk.
		run := func(busy bool) (took, read time.Duration) {
			withPurgeRig(t, func(r *purgeRig) {
				c.fill(r)
				r.retain(history.Retention{Completed: 10 * time.Hour, Entities: 10 * time.Hour}, "")
				r.pass(90 * time.Minute)
				r.beBusy()
				r.pass(time.Minute)
				var work sync.WaitGroup
				defer work.Wait()
				for ; r.rows(c.table) != c.rows && took < time.Minute; took += time.Second / 2 {
					if busy {
						r.beBusy()
					}
					if r.pass(0); took == 0 {
						work.Go(func() { c.begin(r) })
					}
					r.delay.Store(int64(100 * time.Microsecond))
					r.pass(time.Second / 2)
					r.delay.Store(0)
				}
				read = time.Duration(r.waited.Load())
			})
			return took, read
		}
		if took, _ := run(false); took > time.Second {
			t.Errorf("%s took %v on an idle node", name, took)
		}
		took, read := run(true)
		if read > took/3 || read < took/10 {
			t.Errorf("%s read for %v of %v on a busy node, want about a fifth", name, read, took)
		}
	}
}

// The share alone would be enough for a fifth of this load.
func TestRetentionOutrunsTheWorkOnASlowDisk(t *testing.T) {
	withPurgeRig(t, func(r *purgeRig) {
		r.retain(history.Retention{Completed: time.Second}, "")
		r.complete("first", 1)
		r.pass(2 * clockTrust)
		r.delay.Store(int64(2 * time.Millisecond))
		const rate, seconds = 100, 30
		for i := range seconds {
			r.complete(fmt.Sprint(i, "-"), rate)
			r.pass(time.Second)
		}
		if s := r.Stats(); s.Purged < rate*(seconds-10) || s.RetentionLag > 2*retentionPause {
			t.Errorf("purged %d, with a lag of %v", s.Purged, s.RetentionLag)
		}
	})
}

func TestListerReadsOnlyWhereInstancesMove(t *testing.T) {
	withPurgeRig(t, func(r *purgeRig) {
		const name = "sleep:1h"
		place, _ := partition.ListRange(7, partition.List{Hub: history.DefaultTaskHub, Name: name, Listing: partition.ListingOf(history.Running, false)},
			history.ListPosition{Created: time.Now(), ID: "old"})
		r.watched.Store(new(string(place)))
		expect := func(what string, after time.Duration, scans bool, listed int) {
			r.pass(after)
			if n, rows := r.scans.Swap(0), r.rows(partition.TableWaits); n > 0 != scans || rows != listed {
				t.Errorf("%s: %d scans have passed the first instance, and %d waits are listed", what, n, rows)
			}
		}
		r.start("old", name, "x")
		expect("it is new", partition.SettledAfter-time.Second, false, 0)
		expect("it stands still", time.Minute, true, 1)
		r.start("new", name, "x")
		expect("another one moves", time.Minute, false, 2)
		r.ok(r.Raise(r.t.Context(), api.RaiseRequest{Instance: ref("old"), Name: "nudge"}))
		expect("it moves again", settleEvery, true, 1)
		expect("it stands still again", time.Minute, true, 2)
	})
}

func TestListerGivesWay(t *testing.T) {
	withPurgeRig(t, func(r *purgeRig) {
		const backlog = 4 * rowsPerPage
		r.ok(inParallel(backlog, func(i int) error { r.start(fmt.Sprint("o", i), "sleep:1h", "x"); return nil }))
		r.pass(partition.SettledAfter - time.Second)
		r.complete("user", busyTurns)
		r.pass(0) // their turns must not read from the slow disk
		r.delay.Store(int64(10 * time.Millisecond))
		r.pass(1500 * time.Millisecond)
		r.delay.Store(0)
		if busy := r.Stats().Busy; busy == 0 || busy > 150*time.Millisecond {
			t.Errorf("the lister has held the loop for %v of half a second", busy)
		}
		if r.pass(5 * time.Second); r.rows(partition.TableWaits) != backlog {
			t.Errorf("%d are listed", r.rows(partition.TableWaits))
		}
	})
}

func TestHubDeletionTerminatesAheadOfItsPurges(t *testing.T) {
	withPurgeRig(t, func(r *purgeRig) {
		const open = 4 * purgedAtOnce
		r.ok(inParallel(open, func(i int) error { r.start(fmt.Sprint("o", i), "sleep:1h", "x"); return nil }))
		r.pass(0)
		r.meanwhile = func() { time.Sleep(2 * time.Second) } // the first purge is slow, in virtual time
		r.countdown.Store(1)
		r.settings.Store(&history.HubSettings{Deleted: true})
		r.HubsChanged()
		if r.pass(time.Second); r.rows(partition.TableEnded) != open {
			t.Errorf("%d of %d have ended", r.rows(partition.TableEnded), open)
		}
		if r.pass(5 * time.Second); r.rows(partition.TableInstances) != 0 {
			t.Errorf("%d are left", r.rows(partition.TableInstances))
		}
	})
}

// The archive takes a second, so the rest takes four.
func TestArchivingGivesWay(t *testing.T) {
	withPurgeRig(t, func(r *purgeRig) {
		r.retain(history.Retention{Completed: time.Hour}, "")
		r.complete("o", 1)
		r.pass(2 * clockTrust)
		r.beBusy()
		r.retain(history.Retention{Completed: time.Second}, "far")
		for _, want := range []int{1, 0} {
			if r.pass(3 * time.Second); r.rows(partition.TableEnded) != want {
				t.Errorf("%d are left, want %d", r.rows(partition.TableEnded), want)
			}
		}
	})
}

func TestPurgesDoNotRestForOtherWorkOfTheStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStepper(t)
		l := s.loop
		l.cfg.Background.Foreground(busyTurns)
		s.now = s.now.Add(time.Second) // the inputs of the step
		l.retention.readPage(func() error { return nil }, func() {})
		l.retention.pacer.End(l.cfg.Background, l.elapsed(), 0)
		s.expect("rest of retention", l.retention.pacer.Due(1), time.Duration(0))
		s.expect("error", l.purgeBulkPage(), nil)
		l.bulkPurges.pacer.End(l.cfg.Background, l.elapsed(), 0)
		s.expect("rest of a job", l.bulkPurges.pacer.Due(1), time.Duration(0))
	})
}
