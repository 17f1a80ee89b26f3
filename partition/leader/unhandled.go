package leader

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// failedPerPage is the length from which a page takes no more than it must.
const failedPerPage = 100

// FailedSignals lists failed signals. It sees everything that was committed before the call.
func (l *Leader) FailedSignals(ctx context.Context, req api.FailedSignalsRequest) (api.FailedSignalsPage, error) {
	if err := history.ValidateTaskHub(req.Hub); err != nil {
		return api.FailedSignalsPage{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	id, text, within := strings.Cut(string(req.After), "\x00")
	text, item, _ := strings.Cut(text, "/")
	number, err := strconv.ParseUint(text, 10, 64)
	index, indexErr := strconv.ParseUint(cmp.Or(item, "0"), 10, 31)
	if within && err != nil || indexErr != nil {
		return api.FailedSignalsPage{}, fmt.Errorf("%w: the token is not one of this list", api.ErrInvalid)
	}
	req.Partition, req.After = l.loop.cfg.Partition, history.InstanceID(id)
	p := unhandledPage{req: req, number: number, index: int(index)}
	err = l.loop.readers.readConfirmed(ctx, func(s partition.Reader) error {
		if req.Unread {
			return p.readUnread(s)
		}
		return p.readFailed(s)
	})
	return p.FailedSignalsPage, err
}

// unhandledPage collects a page.
type unhandledPage struct {
	api.FailedSignalsPage
	req    api.FailedSignalsRequest
	number uint64 // from behind the ID in req.After; 0: none
	index  int    // from behind that number; 0: none
	bytes  int
}

func (p *unhandledPage) isFull() bool {
	return len(p.Signals) >= failedPerPage || p.bytes >= maxPageBytes
}

func (p *unhandledPage) add(u history.Unhandled) {
	p.Signals, p.bytes = append(p.Signals, u), p.bytes+len(u.Input)+u.Failure.Bytes()
}

func (p *unhandledPage) endAt(id history.InstanceID, number uint64) {
	p.Next = id + history.InstanceID("\x00"+strconv.FormatUint(number, 10))
}

func (p *unhandledPage) readFailed(s partition.Reader) error {
	read := func(a partition.Address, newest uint64) error {
		_, err := partition.ScanFailedSignals(s, a, newest, func(number uint64, f history.FailedSignal) bool {
			if number > 0 && p.isFull() {
				p.endAt(a.ID, number)
				return false
			}
			p.add(f)
			return true
		})
		return err
	}
	if p.number > 0 {
		if err := read(partition.NewAddress(p.req.Partition, p.req.Hub, p.req.After), p.number); err != nil || p.Next != "" {
			return err
		}
	}
	list := partition.ListFailedEntities
	if p.req.Events {
		list = partition.ListDroppedEvents
	}
	return list(s, p.req.Partition, p.req.Hub, p.req.Prefix, p.req.After, func(a partition.Address) (bool, error) {
		if p.req.Exact && a.ID != p.req.Prefix {
			return false, nil
		}
		if p.isFull() {
			p.Next = p.Signals[len(p.Signals)-1].Entity
			return false, nil
		}
		err := read(a, math.MaxUint64)
		return p.Next == "", err
	})
}

// The events of one run are found by reading its whole history. So a page takes many of them, and ends after a few
// large histories.
const (
	unreadPerRun      = 2000
	unreadBytesPerRun = 16 << 20
	searchedPerPage   = 64 << 20
)

// addUnread adds the events of a run from an index on.
func (p *unhandledPage) addUnread(s partition.Reader, a partition.Address, rec *partition.Record, from int) error {
	if rec == nil || !rec.HasUnread() {
		return nil
	}
	x, err := partition.ReadReceived(s, a, rec)
	for i := from; err == nil && i < x.Len(); i++ {
		var u history.Unhandled
		if u, err = x.Item(i); i > from && (i-from == unreadPerRun || p.bytes+len(u.Input) > unreadBytesPerRun) {
			p.endAt(a.ID, uint64(rec.Created.UnixNano()))
			p.Next += history.InstanceID("/" + strconv.Itoa(i))
			break
		}
		if err == nil {
			p.add(u)
		}
	}
	return err
}

func (p *unhandledPage) readUnread(s partition.Reader) error {
	if p.req.Exact || p.index > 0 {
		a := partition.NewAddress(p.req.Partition, p.req.Hub, cmp.Or(p.req.After, p.req.Prefix))
		rec, err := partition.ReadRecord(s, a)
		if rec != nil && (p.index == 0 || uint64(rec.Created.UnixNano()) == p.number) {
			err = p.addUnread(s, a, rec, p.index)
		}
		if err != nil || p.req.Exact || p.Next != "" {
			return err
		}
	}
	searched := int64(0)
	add := func(a partition.Address, rec *partition.Record) (bool, error) {
		if p.isFull() || p.Next != "" || searched >= searchedPerPage {
			return false, nil
		}
		searched += rec.Bytes
		return true, p.addUnread(s, a, rec, 0)
	}
	search := partition.Search{
		Partition: p.req.Partition, Hub: p.req.Hub, Filter: history.Filter{WaitsFor: history.WaitsForUnread.String(), IDPrefix: p.req.Prefix}, MaxRows: maxPageReads,
	}
	if p.req.After != "" {
		search.After = history.ListPosition{Created: time.Unix(0, int64(p.number)).UTC(), ID: p.req.After}
	}
	if p.index > 0 && p.isFull() {
		p.endAt(p.req.After, p.number)
		return nil
	}
	next, err := search.Find(s, add)
	if next.ID != "" && p.Next == "" {
		p.endAt(next.ID, uint64(next.Created.UnixNano()))
	}
	return err
}

// keepUnread makes an ended run stay if it has unread events.
func (is *instances) keepUnread(in *loadedInstance) error {
	if !in.record.HasUnread() || !is.keepsUnhandled() {
		return nil
	}
	return partition.KeepUnread(&is.state, in.addr, in.record)
}

// refuseReplacement returns an error for the caller if the replacement of a run could not keep its unread events.
func (is *instances) refuseReplacement(in *loadedInstance) (refusal, _ error) {
	if in.record == nil || !in.record.HasUnread() || !is.keepsUnhandled() {
		return nil, nil
	}
	x, err := partition.ReadReceived(&is.state, in.addr, in.record)
	if err != nil || x.FitsEntry() {
		return nil, err
	}
	return fmt.Errorf("%w: the run has more unread events than a replacement can keep; rewind it, or dismiss them first", api.ErrInvalid), nil
}

// inherit is called before the rows of a replaced run are deleted.
func (is *instances) inherit(in *loadedInstance) error {
	if !is.keepsUnhandled() {
		return nil
	}
	in.record.InheritDescendants(in.replaced)
	restarted := len(in.record.Restarts) > 0
	if !restarted && !in.replaced.HasUnread() {
		return nil
	}
	x, err := partition.ReadReceived(&is.state, in.addr, in.replaced)
	if secret := is.cfg.secret(); err == nil && len(secret) > 0 {
		err = x.NoteLosses(&is.state, secret, restarted, is.now.Add(maxAheadOfClock))
	}
	if err != nil {
		return err
	}
	return is.dropUnhandled(in, x, "a new run has replaced it")
}

// keepSkipped is called before a turn is recorded, which may delete the history with the skipped events.
func (is *instances) keepSkipped(in *loadedInstance, t partition.Turn) error {
	if end := t.Episode.Completion(); len(t.Episode.Skipped) == 0 || end == nil || end.Status != history.ContinuedAsNew || !is.keepsUnhandled() {
		return nil
	}
	x, err := partition.ReadSkipped(&is.state, in.addr, in.record, t)
	if err != nil {
		return err
	}
	return is.dropUnhandled(in, x, "the run has continued as new")
}

func (is *instances) dropUnhandled(in *loadedInstance, x *partition.Received, how string) error {
	all, err := x.Dropped(is.now, how)
	if len(all) == 0 {
		return err
	}
	return is.delivery.failedSignals.keep(in, all...)
}
