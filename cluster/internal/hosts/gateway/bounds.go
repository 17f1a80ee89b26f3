package gateway

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// Each offer is sent to all nodes, and makes their leaders try parked instances. So a node bounds the number and the
// size of offers, and how often they change. No task hub can use up the room of the others alone.
const (
	maxWorkers      = 4096
	maxWorkersOfHub = 1024
	maxOfferBytes   = 1 << 20 // it names each activity twice: also as a job
	maxBytesOfHub   = 16 << 20
	maxBytes        = 64 << 20
	// Claims wait for the first offer of their stream. The largest note fits into the share of a task hub.
	maxClaimBytesOfHub = 64 << 20
	maxClaimBytes      = 256 << 20
	// offerTimeout is how long a stream may be without its first offer.
	offerTimeout = 30 * time.Second

	maxIDBytes     = 256
	maxReasonBytes = 4096
	maxLimit       = 1 << 20
)

// The connections of a task hub wait for their turn. A worker whose offers come faster is disconnected.
// All workers of a task hub can connect and then connect again without waiting, which would outlast their grace.
var (
	connectionPace = pace{every: 10 * time.Millisecond, burst: 2 * maxWorkersOfHub}
	offerPace      = pace{every: time.Second, burst: 32}
)

// pace allows a burst, and then one at a time.
type pace struct {
	every time.Duration
	burst int
}

// take counts one more, and returns how long that must wait. paid is until when the earlier ones count.
func (p pace) take(paid *time.Time) time.Duration {
	owed := max(time.Until(*paid), 0) + p.every
	*paid = time.Now().Add(owed)
	return owed - time.Duration(p.burst)*p.every
}

// bounds counts the workers of a node. It is safe for concurrent use.
type bounds struct {
	mu   sync.Mutex // guards the fields below
	all  usage
	hubs map[history.TaskHub]*usage
}

type usage struct {
	workers, bytes int
	claimBytes     int
	paid           time.Time // see [pace.take]
}

// seat is the share of one connection. Its methods are called one after the other.
type seat struct {
	bounds     *bounds
	hub        *usage
	bytes      int
	claimBytes int
	paid       time.Time
}

// admit waits for the turn of a connection. The caller must leave the seat.
func (b *bounds) admit(ctx context.Context, hub history.TaskHub) (*seat, error) {
	s, wait, err := b.reserve(hub)
	if err != nil || wait <= 0 {
		return s, err
	}
	select {
	case <-time.After(wait):
		return s, nil
	case <-ctx.Done():
		s.leave()
		return nil, context.Cause(ctx)
	}
}

func (b *bounds) reserve(hub history.TaskHub) (_ *seat, wait time.Duration, _ error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.hubs == nil {
		b.hubs = make(map[history.TaskHub]*usage)
	}
	now := time.Now()
	maps.DeleteFunc(b.hubs, func(_ history.TaskHub, u *usage) bool { return u.workers == 0 && u.paid.Before(now) })
	u := b.hubs[hub]
	if u == nil {
		u = &usage{}
	}
	switch {
	case b.all.workers >= maxWorkers || u.workers >= maxWorkersOfHub:
		return nil, 0, fmt.Errorf("%w: a node takes %d Go workers, %d of one task hub; connect to another node", api.ErrOverloaded, maxWorkers, maxWorkersOfHub)
	case u.paid.Sub(now) > time.Duration(connectionPace.burst)*connectionPace.every+offerTimeout/2:
		return nil, 0, fmt.Errorf("%w: the Go workers of the task hub connect too often; try again later", api.ErrOverloaded)
	}
	b.hubs[hub] = u
	b.all.workers++
	u.workers++
	return &seat{bounds: b, hub: u}, connectionPace.take(&u.paid), nil
}

func (s *seat) leave() {
	s.bounds.mu.Lock()
	defer s.bounds.mu.Unlock()
	for _, u := range []*usage{&s.bounds.all, s.hub} {
		u.workers, u.bytes, u.claimBytes = u.workers-1, u.bytes-s.bytes, u.claimBytes-s.claimBytes
	}
}

// offers returns the handler for offers. It gives take those that keep the bounds.
func (s *seat) offers(take func(workerwire.Offer) error) func([]byte) error {
	decode := workerwire.Handle(take)
	return func(body []byte) error {
		if err := s.resize(len(body)); err != nil {
			return err
		}
		defer s.dropClaims() // the runner has adopted them, and bounds those
		return decode(body)
	}
}

// claims returns the handler for claims. It gives take those that keep the bounds.
func (s *seat) claims(take func([]byte) error) func([]byte) error {
	return func(body []byte) error {
		if err := s.holdClaims(len(body)); err != nil {
			return err
		}
		return take(body)
	}
}

func (s *seat) holdClaims(bytes int) error {
	b := s.bounds
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.all.claimBytes+bytes > maxClaimBytes || s.hub.claimBytes+bytes > maxClaimBytesOfHub {
		return fmt.Errorf("%w: a node takes %d bytes of claims from Go workers that are connecting, %d from those of one task hub; try again later",
			api.ErrOverloaded, maxClaimBytes, maxClaimBytesOfHub)
	}
	b.all.claimBytes, s.hub.claimBytes, s.claimBytes = b.all.claimBytes+bytes, s.hub.claimBytes+bytes, s.claimBytes+bytes
	return nil
}

func (s *seat) dropClaims() {
	b := s.bounds
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all.claimBytes, s.hub.claimBytes, s.claimBytes = b.all.claimBytes-s.claimBytes, s.hub.claimBytes-s.claimBytes, 0
}

func (s *seat) resize(bytes int) error {
	b, more := s.bounds, bytes-s.bytes
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case bytes > maxOfferBytes:
		return fmt.Errorf("%w: the names and labels of the worker have %d bytes; at most %d are allowed", api.ErrInvalid, bytes, maxOfferBytes)
	case offerPace.take(&s.paid) > 0:
		return fmt.Errorf("%w: the worker changes its offer too often", api.ErrOverloaded)
	case b.all.bytes+more > maxBytes || s.hub.bytes+more > maxBytesOfHub:
		return fmt.Errorf("%w: a node takes %d bytes of names from its Go workers, %d from those of one task hub; connect to another node",
			api.ErrOverloaded, maxBytes, maxBytesOfHub)
	}
	b.all.bytes, s.hub.bytes, s.bytes = b.all.bytes+more, s.hub.bytes+more, bytes
	return nil
}

var errNoOffer = fmt.Errorf("%w: the worker has not said within %v what it runs", api.ErrInvalid, offerTimeout)

// expectOffer ends a connection that has no offer in time.
func (g *Gateway) expectOffer(l *link) (stop func() bool) {
	return time.AfterFunc(offerTimeout, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if l.worker.Go == nil {
			l.conn.Close(errNoOffer)
		}
	}).Stop
}

// checkOffer reports why an offer is invalid. before is nil for the first one of a connection.
func (g *Gateway) checkOffer(o *workerwire.Offer, before *history.GoWorker) error {
	about := &o.About
	switch {
	case about.Process == "" || about.Code == "" || max(len(about.Process), len(about.Code)) > maxIDBytes:
		return fmt.Errorf("the worker must name its process and its code, in at most %d bytes each", maxIDBytes)
	case before != nil && (about.Revision <= before.Revision || about.Process != before.Process || about.Code != before.Code):
		return errors.New("the offer of the worker does not follow from its last one")
	case slices.Min(o.Limits[:]) < 0 || slices.Max(o.Limits[:]) > maxLimit:
		return fmt.Errorf("the worker's limits are %v; they must be from 0 to %d", o.Limits, maxLimit)
	}
	about.Program = shown(parse.Release(about.Program))
	errs := []error{history.ValidateLabels(about.Labels), history.ValidateName(about.Process), history.ValidateName(about.Code)}
	for kind, names := range o.Names {
		for i, name := range names {
			if i > 0 && names[i-1] >= name {
				return fmt.Errorf("the worker's names of kind %v are not sorted", history.WorkKind(kind))
			}
			if err := g.checkName(history.Work{Kind: history.WorkKind(kind), Name: name}); err != nil {
				return err
			}
		}
	}
	for name, reason := range about.Withheld {
		if err := g.checkName(history.WorkOf("", name, "")); err != nil {
			return err
		}
		if reason == "" || len(reason) > maxReasonBytes {
			return fmt.Errorf("the worker must say in at most %d bytes why it withholds %q", maxReasonBytes, name)
		}
	}
	for _, bound := range about.Versions {
		at := strings.LastIndex(bound, "@")
		if at <= 0 || len(bound) > 2*history.MaxNameBytes+1 {
			return fmt.Errorf("the worker's version %.64q does not have the form name@version", bound)
		}
	}
	return errors.Join(errs...)
}

func (g *Gateway) checkName(work history.Work) error {
	switch {
	case work.Name == "":
		return errors.New("the worker binds an empty name")
	case slices.Contains(g.cfg.Own[work.Kind], work.Name):
		return fmt.Errorf("%v belongs to the cluster, so a worker cannot bind it", work)
	}
	return history.ValidateName(work.Name)
}
