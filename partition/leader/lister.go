package leader

import (
	"bytes"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/background"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// lister looks for instances that have stood still for [partition.SettledAfter], and lists them by what
// they wait for. It also lists the instances of older releases, once. It keeps nothing in memory that a
// new leader would need: the lists say which instances move.
type lister struct {
	*base
	instances *instances
	pacer     background.Pacer

	lookAt time.Duration // when the next look at the moving instances begins, by the loop's uptime
	counts []byte        // where the look goes on in the lengths of all lists; nil: at their end
	lists  []partition.List
	after  history.ListPosition // in the first of lists
	depth  state.Depth          // where the look ends in each list
	next   []byte               // the next instance of an older release
}

// settleEvery is how often the lister looks at the moving instances.
const settleEvery = partition.SettledAfter / 2

func (ls *lister) due() time.Duration {
	switch {
	case !ls.listed || ls.looks():
		return atOnce
	case !ls.state.Moving:
		return never
	}
	return ls.lookAt
}

// looks reports whether a look at the moving instances is under way.
func (ls *lister) looks() bool { return len(ls.lists) > 0 || ls.counts != nil }

// step lists a page of instances.
func (ls *lister) step() error {
	switch {
	case !ls.listed:
		return ls.addOld()
	case len(ls.lists) > 0:
		return ls.settlePage()
	}
	return ls.findMoving()
}

// findMoving reads a page of the lengths of lists, to find those that have moving instances. There can be
// many lists, if somebody makes the names of orchestrations from data.
func (ls *lister) findMoving() error {
	from, to := partition.TallyRange(ls.cfg.Partition)
	if ls.counts == nil { // a look begins
		ls.pacer.Trim(0)
		ls.depth = ls.state.TakeDepth()
		ls.lookAt, ls.counts, ls.state.Moving = ls.uptime+settleEvery, from, false
	}
	next, err := ls.state.Page(ls.counts, to, func(key, _ []byte) (bool, error) {
		l, err := partition.ParseTallyKey(key)
		if l.Listing.Moves() {
			ls.lists, ls.state.Moving = append(ls.lists, l), true
		}
		return true, err
	})
	ls.counts = next
	return err
}

// settlePage looks at a page of the moving instances in a list.
func (ls *lister) settlePage() error {
	if ls.after.Created.IsZero() { // the newest come first, and they cannot have stood still for long enough
		ls.after.Created = ls.now.Add(-partition.SettledAfter)
		ls.state.KeepDepth(ls.place())
	}
	from, to := ls.place(), ls.depth.End(ls.cfg.Partition, ls.lists[0])
	if bytes.Compare(from, to) >= 0 {
		ls.nextList()
		return nil
	}
	var page []history.ListPosition
	next, err := ls.state.Page(from, to, func(key, _ []byte) (bool, error) {
		_, p, err := partition.ParseListKey(key)
		page = append(page, p)
		return true, err
	})
	if err != nil {
		return err
	}
	for _, p := range page {
		if ls.logBusy() {
			return nil // the rest of the page later
		}
		ls.after = p
		if err := ls.settle(api.InstanceRef{Hub: ls.lists[0].Hub, ID: p.ID}); err != nil {
			return err
		}
	}
	if next == nil {
		ls.nextList()
	}
	return nil
}

// place returns the key at which the look goes on.
func (ls *lister) place() []byte {
	from, _ := partition.ListRange(ls.cfg.Partition, ls.lists[0], ls.after)
	return from
}

func (ls *lister) nextList() { ls.lists, ls.after = ls.lists[1:], history.ListPosition{} }

// settle lists an instance by what it waits for, if it has stood still for long enough.
func (ls *lister) settle(ref api.InstanceRef) error {
	in, err := ls.instances.load(ref)
	if err != nil {
		return err
	}
	if in.record == nil || in.fresh || in.job != nil || in.queued || in.hasUnstored ||
		in.record.Listing.Stands() || in.record.Status.Ended() || ls.now.Sub(in.record.Updated) < partition.SettledAfter {
		ls.state.KeepDepth(ls.place())
		return nil
	}
	if err := partition.Settle(&ls.state, in.addr, in.record); err != nil {
		return err
	}
	return ls.proposeIfFull()
}

// addOld lists a page of instances that an older release wrote.
func (ls *lister) addOld() error {
	from, to := partition.TableRange(ls.cfg.Partition, partition.TableInstances)
	if ls.next != nil {
		from = ls.next
	}
	var page []partition.Address
	var keys [][]byte
	next, err := ls.state.Page(from, to, func(key, _ []byte) (bool, error) {
		a, _, err := partition.ParseAddress(key)
		page, keys = append(page, a), append(keys, bytes.Clone(key))
		return true, err
	})
	if err != nil {
		return err
	}
	for i, a := range page {
		if ls.next = keys[i]; ls.logBusy() {
			return nil
		}
		if a.ID.IsEntity() {
			continue
		}
		in, err := ls.instances.load(api.InstanceRef{Hub: a.Hub, ID: a.ID})
		if err != nil {
			return err
		}
		if in.record == nil || in.fresh || in.record.Listing != partition.NotListed {
			continue
		}
		if err := partition.AddToLists(&ls.state, in.addr, in.record); err != nil {
			return err
		}
		if err := ls.proposeIfFull(); err != nil {
			return err
		}
	}
	if ls.next = next; next == nil {
		ls.listed = true
		ls.state.open.needed = true // the partition's record says so
	}
	return nil
}
