package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// The default and the largest length of a page of keys.
const limiterKeysPerPage, maxLimiterKeysPerPage = 100, 1000

// noLimiterError is an [api.ErrNotFound] with the name of a limiter.
type noLimiterError string

func (e noLimiterError) Error() string {
	return fmt.Sprintf("no limiter %q: it exists once an activity has used it, or an operator has set it", string(e))
}

func (noLimiterError) Unwrap() error { return api.ErrNotFound }

// Limiters lists limiters, in no useful order. It sees everything that was committed before the call.
func (l *Leader) Limiters(ctx context.Context, req api.LimitersRequest) ([]history.LimiterState, error) {
	if err := history.ValidateTaskHub(req.Hub); err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return readLimiters(ctx, l, func(ls *limiters) (all []history.LimiterState, err error) {
		err = partition.ScanLimiters(&ls.state, ls.cfg.Partition, req.Hub, func(a partition.Address, lim partition.Limiter) bool {
			all = append(all, ls.describe(a, &lim))
			return true
		})
		return all, err
	})
}

// Limiter describes a limiter. It sees everything that was committed before the call. Errors: [api.ErrNotFound], [api.ErrInvalid].
func (l *Leader) Limiter(ctx context.Context, req api.LimiterRequest) (history.LimiterDetail, error) {
	q := req.Query
	if err := errors.Join(validateLimiter(req.Hub, q.Limiter, q.Key), history.ValidateKey(q.From)); err != nil {
		return history.LimiterDetail{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return readLimiters(ctx, l, func(ls *limiters) (d history.LimiterDetail, err error) {
		a := partition.LimiterAddress(ls.cfg.Partition, req.Hub, q.Limiter)
		lim, err := partition.ReadLimiter(&ls.state, a)
		if err != nil || lim.Version == 0 {
			return d, cmp.Or(err, error(noLimiterError(q.Limiter)))
		}
		d.LimiterState = ls.describe(a, &lim)
		if q.Key != nil {
			row, _, err := partition.ReadLimiterKey(&ls.state, a, *q.Key)
			d.KeyStates = append(d.KeyStates, ls.describeKey(a, &lim, *q.Key, row))
			return d, err
		}
		most := min(cmp.Or(max(q.Max, 0), limiterKeysPerPage), maxLimiterKeysPerPage)
		from, to := partition.LimiterKeysRange(a, q.From)
		err = partition.Scan(&ls.state, from, to, func(rowKey, value []byte) (bool, error) {
			_, key, row, err := partition.ParseLimiterKey(rowKey, value)
			if len(d.KeyStates) == most {
				d.Next = key
				return false, err
			}
			d.KeyStates = append(d.KeyStates, ls.describeKey(a, &lim, key, row))
			return true, err
		})
		return d, err
	})
}

// OwnedLimiter is a limiter as metrics show it.
type OwnedLimiter struct {
	Hub     history.TaskHub
	Name    string
	Held    bool  // with all its keys
	Waiting int64 // at the last call of [Leader.Workload]
}

// OwnedLimiters returns at most so many limiters of all task hubs. It does not confirm the leadership.
func (l *Leader) OwnedLimiters(most int) (all []OwnedLimiter, err error) {
	rd := &l.loop.readers
	rd.workload.mu.Lock()
	last := rd.workload.last
	rd.workload.mu.Unlock()
	err = rd.state.readSnapshot(func(s partition.Reader) error {
		anyHub := func(history.TaskHub) bool { return true }
		return partition.ScanLimitersOf(s, rd.cfg.Partition, anyHub, func(a partition.Address, lim partition.Limiter) bool {
			all = append(all, OwnedLimiter{a.Hub, partition.LimiterName(a), lim.Hold(&partition.LimiterKey{}, rd.cfg.Clock()) != nil, last.atLimiters[a]})
			return len(all) < most
		})
	})
	return all[:min(len(all), most)], err
}

func (ls *limiters) describe(a partition.Address, lim *partition.Limiter) history.LimiterState {
	var none partition.LimiterKey
	s := history.LimiterState{Name: partition.LimiterName(a), Declared: lim.Declared, Set: lim.Set, Rates: lim.Rates(&none), Hold: lim.Hold(&none, ls.now)}
	for _, k := range ls.loaded[a] {
		s.Waiting += k.waiting()
	}
	return s
}

func (ls *limiters) describeKey(a partition.Address, lim *partition.Limiter, key string, row partition.LimiterKey) history.LimiterKeyState {
	s := history.LimiterKeyState{Key: key}
	if k := ls.loaded[a][key]; k != nil {
		row, s.Waiting = k.row, k.waiting()
	}
	s.Set, s.Rates, s.Hold = row.Set, lim.Rates(&row), lim.Hold(&row, ls.now)
	s.Calls, s.Units = row.Used(s.Rates, ls.now)
	return s
}

// readLimiters calls read on the loop, which alone knows who waits. It returns when all that read has seen is committed.
func readLimiters[T any](ctx context.Context, l *Leader, read func(*limiters) (T, error)) (none T, err error) {
	if err := l.loop.readers.confirm(ctx); err != nil {
		return none, err
	}
	var answer T
	done := make(chan error, 1)
	err = l.loop.inputs.push(limiterRead(func(ls *limiters) {
		var err error
		answer, err = read(ls)
		ls.whenCommitted(func() { done <- err })
	}), requestInputs)
	if err != nil {
		return none, err
	}
	failed, err := receive(ctx, done, l.loop.readers.ended)
	if err = cmp.Or(err, failed); err != nil {
		return none, err
	}
	return answer, nil
}

// limiterRead is a question on its way to the loop.
type limiterRead func(*limiters)

func (read limiterRead) handle(l *loop) error {
	read(&l.limiters)
	return nil
}

func (limiterRead) fail() {} // its caller sees that the loop has ended

// ChangeLimiter returns when a change is committed. Errors: [api.ErrNotFound], [api.ErrInvalid].
func (l *Leader) ChangeLimiter(ctx context.Context, req api.ChangeLimiterRequest) error {
	c := req.Change
	if err := errors.Join(validateLimiter(req.Hub, c.Limiter, c.Key), validateLimiterChange(c)); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	owner := api.InstanceRef{Hub: req.Hub, ID: history.LimiterOwner(c.Limiter)}
	if err := validateCommon(owner, req.Identity); err != nil {
		return err
	}
	_, err := l.call(ctx, &request{instance: owner, identity: req.Identity, command: (*changeLimiterCommand)(&req)})
	if errors.Is(err, api.ErrNotFound) {
		return noLimiterError(c.Limiter)
	}
	return err
}

func validateLimiterChange(c history.LimiterChange) (err error) {
	switch {
	case c.Delete && c != history.LimiterChange{Limiter: c.Limiter, Delete: true}:
		return errors.New("a deletion is for the whole limiter, and goes with no other change")
	case c.Hold && c.Open:
		return errors.New("a change cannot both hold and open a limiter")
	case c.HoldFor < 0 || !c.Hold && (c.HoldFor != 0 || c.Reason != ""):
		return errors.New("a duration and a reason belong to a hold, and the duration must not be negative")
	case len(c.Reason) > MaxHoldReasonBytes || !utf8.ValidString(c.Reason):
		return fmt.Errorf("a reason of %d bytes; UTF-8 of at most %d is allowed", len(c.Reason), MaxHoldReasonBytes)
	case c.Set.Burst != nil && *c.Set.Burst < 0:
		return fmt.Errorf("a burst of %d; it must not be negative", *c.Set.Burst)
	}
	for _, q := range []*history.Quota{c.Set.Calls, c.Set.Units} {
		if q != nil {
			err = errors.Join(err, q.Validate())
		}
	}
	return err
}

type changeLimiterCommand api.ChangeLimiterRequest

func (r *changeLimiterCommand) do(l *loop, q *request, in *loadedInstance) error {
	ls, c, a := &l.limiters, r.Change, in.addr
	if err := ls.refuse(r.Hub); err != nil {
		q.done <- outcome{err: err}
		return nil
	}
	lim, err := partition.ReadLimiter(&ls.state, a)
	if err != nil {
		return err
	}
	switch {
	case lim.Version == 0 && (c.Hold || c.Open || c.Reset || c.Delete): // only setting rates, even none, creates a limiter
		l.answers.conclude(q, api.StartAnswer{}, api.ErrNotFound)
		return nil
	case c.Delete:
		err = ls.delete(a)
	default:
		err = ls.change(a, &lim, c)
	}
	if err == nil {
		l.answers.conclude(q, api.StartAnswer{}, nil)
	}
	return err
}

func (ls *limiters) change(a partition.Address, lim *partition.Limiter, c history.LimiterChange) error {
	if c.Key == nil {
		lim.Change(nil, c, ls.now)
	} else {
		k, _, err := ls.load(a, *c.Key)
		if err != nil {
			return err
		}
		lim.Change(&k.row, c, ls.now)
		ls.write(lim, k)
	}
	partition.WriteLimiter(&ls.state, a, *lim)
	ls.changed(a)
	return nil
}
