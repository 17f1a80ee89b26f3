package remotecode

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/steps"
)

// A step may take any time, but a host answers a ping at once. One that does not is silent: it is frozen, or its
// machine or that of its node has vanished. Its steps go to other hosts if there are any.
//
// Time is counted in ticks, so a pause of this node is not blamed on its hosts.
const (
	tick = 100 * time.Millisecond
	// A host with steps that has not answered for pingAfter ticks gets a ping, and is silent after silentAfter.
	pingAfter   = 3
	silentAfter = 12
	// A step waits for goneAfter ticks after its worker has left. The answer or the refusal may be on its way, and
	// without it a local activity counts as one that may have acted.
	goneAfter = 5
	// Each time that a silent host answers after all, it gets twice as long, up to maxDoublings times. It may be
	// behind a slow link, or short of processors. That lasts for slowFor.
	maxDoublings = 5
	slowFor      = time.Minute

	// tendTimeout limits a call to forget, and a ping before its doublings.
	tendTimeout = 2 * time.Second
	// forgetKeys is how many keys one call has, and forgetTries how many ticks in a row may fail to tell a host.
	forgetKeys  = 4096
	forgetTries = 100
)

var (
	// errAbandoned ends a visit to a silent host.
	errAbandoned = errors.New("the process that runs the code does not answer")
	errHostGone  = fmt.Errorf("%w: the worker has disconnected", peer.ErrUnreachable)
)

// pulse says whether a host answers.
type pulse struct {
	quiet     int // ticks without an answer, while one was expected
	pinging   bool
	doublings int
	doubled   time.Time
}

func (p *pulse) isSilent() bool { return p.quiet >= silentAfter<<p.doublings }

func (p *pulse) reset() { p.quiet = 0 }

// heard notes an answer, and reports whether the host was silent.
func (p *pulse) heard() (recovered bool) {
	if recovered = p.isSilent(); recovered {
		p.doublings, p.doubled = min(p.doublings+1, maxDoublings), time.Now()
	} else if p.doublings > 0 && time.Since(p.doubled) > slowFor {
		p.doublings = 0
	}
	p.quiet = 0
	return recovered
}

// tend has [Executor.Run] look after a host. Call with mu held.
func (hs *hosts) tend(h *host) {
	if len(hs.tended) == 0 {
		chans.Signal(hs.wake)
	}
	hs.tended[h] = struct{}{}
}

// Run looks after the hosts until ctx is done: it finds the silent ones, and tells all what to forget. It sleeps
// while no code runs elsewhere.
func (e *Executor) Run(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	var next <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.hosts.wake:
		case <-next:
			if !e.tendAll(ctx, &calls) {
				continue
			}
		}
		next = time.After(tick)
	}
}

// tendAll is one tick. It reports whether another one is needed.
func (e *Executor) tendAll(ctx context.Context, calls *sync.WaitGroup) bool {
	hs := e.hosts
	hs.mu.Lock()
	defer hs.mu.Unlock()
	for h := range hs.tended {
		to := h.route()
		if h.isGone() || e.Cluster.Dev {
			h.pulse.reset()
		} else if len(h.visits) > 0 || h.pulse.quiet > 0 {
			h.pulse.quiet++
		}
		if h.pulse.quiet >= pingAfter && !h.pulse.pinging {
			h.pulse.pinging = true
			timeout := tendTimeout << h.pulse.doublings
			calls.Go(func() { e.ping(ctx, h, to, timeout) })
		}
		if keys := h.nextTrash(); len(keys) > 0 {
			calls.Go(func() { e.sendTrash(ctx, h, to, keys) })
		}
		hs.abandonVisits(h)
		if len(h.visits)+len(h.trash.keys)+h.pulse.quiet == 0 && !h.trash.sending && !h.pulse.pinging {
			delete(hs.tended, h)
			if h.isGone() {
				hs.dropIfUnused(h)
			}
		}
	}
	return len(hs.tended) > 0
}

// abandonVisits ends the visits that wait in vain. Call with mu held.
func (hs *hosts) abandonVisits(h *host) {
	for v := range h.visits {
		switch {
		case v.worker != nil && (h.worker == nil || h.worker.ID != v.worker.ID) && !hs.cluster.HasSide(v.worker):
			if v.orphaned++; v.orphaned > goneAfter {
				v.abandon(errHostGone)
			}
		case h.pulse.isSilent() && hs.hasOtherLocked(v.search):
			v.abandon(errAbandoned)
		}
	}
}

func (e *Executor) ping(ctx context.Context, h *host, to route, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := steps.Ping(ctx, e.callOf(to))
	e.hosts.mu.Lock()
	h.pulse.pinging = false
	recovered := err == nil && h.pulse.heard()
	if err != nil && to.worker == nil && len(h.visits) == 0 { // the node may be gone for good
		h.failed = time.Now()
		h.pulse.reset()
	}
	e.hosts.mu.Unlock()
	if recovered && to.worker != nil {
		e.Cluster.Recovered()
	}
}

// nextTrash takes the keys for the next call to forget. Call with mu held.
func (h *host) nextTrash() (keys []contract.ExecutionKey) {
	t := &h.trash
	switch {
	case t.sending || len(t.keys) == 0:
		return nil
	case t.failures >= forgetTries:
		*t = trash{}
		return nil
	case h.isGone(): // it may connect again
		t.failures++
		return nil
	}
	for key := range t.keys {
		if len(keys) == forgetKeys {
			break
		}
		keys = append(keys, key)
		delete(t.keys, key)
	}
	t.sending = true
	return keys
}

func (e *Executor) sendTrash(ctx context.Context, h *host, to route, keys []contract.ExecutionKey) {
	ctx, cancel := context.WithTimeout(ctx, tendTimeout)
	defer cancel()
	err := steps.Forget(ctx, e.callOf(to), keys)
	hs := e.hosts
	hs.mu.Lock()
	defer hs.mu.Unlock()
	h.trash.sending = false
	if err == nil {
		h.trash.failures = 0
		return
	}
	h.trash.failures++
	for _, key := range keys {
		if hs.positions[key].host != h {
			hs.discard(h, key)
		}
	}
}
