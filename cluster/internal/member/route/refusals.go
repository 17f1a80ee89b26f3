package route

import (
	"errors"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
)

const (
	// RefusalsShown is for how long refusals are shown to people. They are counted in refusalPeriods parts of it.
	RefusalsShown  = time.Minute
	refusalPeriods = 6
	// maxRefusedHubs is for how many task hubs a node keeps the refusals of one period.
	maxRefusedHubs = 256
)

// Refusals counts the requests of this node's callers that were refused under load. The zero value
// is ready. It is safe for concurrent use.
type Refusals struct {
	mu      sync.Mutex // guards the fields below
	total   uint64
	periods []refusalPeriod // the oldest first
}

type refusalPeriod struct {
	began time.Time
	byHub map[history.TaskHub]local.Refused
}

// Note counts an error if it is a refusal under load.
func (r *Refusals) Note(hub history.TaskHub, err error) {
	if !errors.Is(err, api.ErrOverloaded) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.total++
	if n := len(r.periods); n == 0 || time.Since(r.periods[n-1].began) >= RefusalsShown/refusalPeriods {
		r.periods = append(r.periods[max(n+1-refusalPeriods, 0):], refusalPeriod{time.Now(), map[history.TaskHub]local.Refused{}})
	}
	byHub := r.periods[len(r.periods)-1].byHub
	refused, known := byHub[hub]
	if !known && len(byHub) >= maxRefusedHubs {
		return
	}
	one := local.Refused{Count: 1}
	if overload, ok := errors.AsType[*api.OverloadError](err); ok {
		one.Reason = overload.Reason
	}
	byHub[hub] = refused.Add(one)
}

// Total returns the number of refusals since the node's start.
func (r *Refusals) Total() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.total
}

// Recent returns the refusals of about the last [RefusalsShown].
func (r *Refusals) Recent() map[history.TaskHub]local.Refused {
	r.mu.Lock()
	defer r.mu.Unlock()
	sums := map[history.TaskHub]local.Refused{}
	for _, p := range r.periods {
		if time.Since(p.began) >= RefusalsShown {
			continue
		}
		for hub, refused := range p.byHub {
			sums[hub] = sums[hub].Add(refused)
		}
	}
	return sums
}

// withRetryAfter completes the refusal of a leader that says neither why nor for how long. The request must be one
// that a leader refuses as a whole.
func withRetryAfter(err error) error {
	if _, complete := errors.AsType[*api.OverloadError](err); complete || !errors.Is(err, api.ErrOverloaded) {
		return err
	}
	return &api.OverloadError{Reason: "too much work waits", RetryAfter: time.Second}
}
