package leader

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// failedPerPage is the length from which a page takes no more than it must.
const failedPerPage = 100

// FailedSignals lists failed signals. It sees everything that was committed before the call.
func (l *Leader) FailedSignals(ctx context.Context, req FailedSignalsRequest) (FailedSignalsPage, error) {
	if err := history.ValidateTaskHub(req.Hub); err != nil {
		return FailedSignalsPage{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	id, text, within := strings.Cut(string(req.After), "\x00")
	number, err := strconv.ParseUint(text, 10, 64)
	if within && err != nil {
		return FailedSignalsPage{}, fmt.Errorf("%w: the token is not one of this list", ErrInvalid)
	}
	req.Partition, req.After = l.loop.cfg.Partition, history.InstanceID(id)
	p := unhandledPage{req: req, number: number}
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
	FailedSignalsPage
	req    FailedSignalsRequest
	number uint64 // from behind the ID in req.After; 0: none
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

func (p *unhandledPage) readUnread(s partition.Reader) error {
	add := func(a partition.Address, rec *partition.Record) (bool, error) {
		if p.isFull() {
			return false, nil
		}
		all, err := partition.ReadUnread(s, a, rec, history.MaxPayloadBytes)
		for _, u := range all {
			if p.bytes+len(u.Input) > maxPageBytes+history.MaxPayloadBytes {
				u.Input = nil
			}
			p.add(u)
		}
		return true, err
	}
	if p.req.Exact {
		a := partition.NewAddress(p.req.Partition, p.req.Hub, p.req.Prefix)
		rec, err := partition.ReadRecord(s, a)
		if rec != nil {
			_, err = add(a, rec)
		}
		return err
	}
	search := partition.Search{
		Partition: p.req.Partition, Hub: p.req.Hub, Filter: history.Filter{WaitsFor: history.WaitsForUnread.String(), IDPrefix: p.req.Prefix}, MaxRows: maxPageReads,
	}
	if p.req.After != "" {
		search.After = history.ListPosition{Created: time.Unix(0, int64(p.number)).UTC(), ID: p.req.After}
	}
	next, err := search.Find(s, add)
	if next.ID != "" {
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

// movedUnreadBytes is how much data a replacement moves besides that of the listed events. It must fit into one entry.
const movedUnreadBytes = 8 << 20

// inherit is called before the rows of a replaced run are deleted. Its unread events become dropped events of the ID.
func (is *instances) inherit(in *loadedInstance) error {
	if !is.keepsUnhandled() {
		return nil
	}
	in.record.InheritDescendants(in.replaced)
	unread, err := partition.ReadUnread(&is.state, in.addr, in.replaced, movedUnreadBytes)
	if secret := is.cfg.secret(); err == nil && len(secret) > 0 {
		err = in.record.InheritUndelivered(&is.state, secret, in.addr, in.replaced, unread)
	}
	if err != nil || len(unread) == 0 {
		return err
	}
	for i := range unread {
		unread[i].Time = is.now
		unread[i].Failure.Message += ", and a new run has replaced it"
	}
	return is.delivery.failedSignals.keep(in, unread...)
}
