package remotecode

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/nearby"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/steps"
)

const (
	// sampleSize is how many workers a choice compares, however many there are.
	sampleSize = 4
	// failurePause is how long others are preferred to a host that was lost or overloaded.
	failurePause = 5 * time.Second
	// nodeLimit is how many steps a node is taken to have room for.
	nodeLimit = 256
	// A worker is preferred for being near until this node's steps use busyLoad of its room, or it keeps busyKept of
	// this node's executions.
	busyLoad = 1.0 / 16
	busyKept = 1024

	// An execution may move to a worker that keeps fewer. That costs a replay. So it first stays for minStay, and
	// for stayPerEpisode for each of its episodes. A host loses at most one in each movePause.
	minStay        = 2 * time.Second
	stayPerEpisode = time.Millisecond
	movePause      = 5 * time.Millisecond
)

// route is how a host is reached at present.
type route struct {
	node   peer.NodeID     // empty for a worker
	worker *history.Worker // nil for a node
}

func (h *host) route() route { return route{h.id.node, h.worker} }

// visit is one step on one host.
type visit struct {
	route
	ctx     context.Context
	abandon context.CancelCauseFunc
	host    *host
	search  *search
	// mark is that of the host's copy of the execution: before the step, and after it if it succeeds.
	mark steps.Mark
	// orphaned counts the ticks since its worker has left.
	orphaned int
}

// visit begins a step on the best host that a search has not tried; nil if there is none. Call [hosts.leave] after it.
func (hs *hosts) visit(ctx context.Context, s *search) *visit {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	now, at := time.Now(), hs.positions[s.key]
	h := at.host
	if h == nil || !hs.mayStay(h, s) {
		h = hs.choose(s, now)
	} else if other := hs.emptier(at, s, now); other != nil {
		at.since = now // in case that the other one cannot run it
		hs.positions[s.key], h.moved = at, now
		h = other
	}
	if h == nil {
		return nil
	}
	v := &visit{route: h.route(), host: h, search: s}
	if h == at.host && at.episodes == s.episodes {
		v.mark = at.mark
	}
	v.ctx, v.abandon = context.WithCancelCause(ctx)
	s.tried, h.visits[v] = append(s.tried, h), struct{}{}
	delete(h.trash.keys, s.key) // or the host would drop its new copy
	hs.tend(h)
	return v
}

// mayStay reports whether the host that keeps an execution may run its next step. Call with mu held.
func (hs *hosts) mayStay(h *host, s *search) bool {
	if h.pulse.isSilent() || s.excludes(h) {
		return false
	}
	return slices.Contains(s.nodes, h.id.node) || slices.Contains(hs.workersFor(s.work), h)
}

// emptier returns a worker to which an execution should move, or nil. Each move brings the numbers of two hosts
// closer, so the moves come to an end. Call with mu held.
func (hs *hosts) emptier(at position, s *search, now time.Time) *host {
	workers, h := hs.workersFor(s.work), at.host
	if !s.isEpisode || len(s.tried) > 0 || len(workers) == 0 || now.Sub(h.moved) < movePause ||
		now.Sub(at.since) < minStay+time.Duration(s.episodes)*stayPerEpisode {
		return nil
	}
	other := workers[rand.IntN(len(workers))]
	if h.worker != nil && codeOf(h.worker) != codeOf(other.worker) || s.excludes(other) || other.nearness(s) < h.nearness(s) {
		return nil
	}
	if other.kept+len(other.visits) >= h.kept*3/4 || other.load(s) > h.load(s) || !other.isWell(now) {
		return nil
	}
	return other
}

// choose returns the best host that a search has not tried, or nil. It compares the first node that is well with a
// few workers, near ones first. Call with mu held.
func (hs *hosts) choose(s *search, now time.Time) (best *host) {
	consider := func(h *host) bool {
		if s.excludes(h) {
			return false
		}
		if best == nil || h.isBetter(best, s, now) {
			best = h
		}
		return h.isWell(now)
	}
	for _, node := range s.nodes {
		if consider(hs.get(hostID{node: node})) {
			break
		}
	}
	workers := hs.workersFor(s.work)
	sampleAny := func(wanted func(*host) bool) (compared int) {
		for i, first := 0, rand.IntN(max(len(workers), 1)); i < len(workers) && compared < sampleSize; i++ {
			switch h := workers[(first+i)%len(workers)]; {
			case !wanted(h) || !s.only.haveWorker(h.worker):
			case h.pulse.isSilent():
				s.sawSilent = true
			case consider(h):
				compared++
			}
		}
		return compared
	}
	sample := func(wanted func(*host) bool) int {
		for near := nearby.SameNode; near > nearby.Far; near-- {
			if compared := sampleAny(func(h *host) bool { return h.nearness(s) == near && wanted(h) }); compared > 0 {
				return compared
			}
		}
		return sampleAny(wanted)
	}
	// Workers that name the version come first. Others may run it, too: with code that has no version, or a newer one.
	if s.work.Version != "" {
		bound := s.work.Name + "@" + s.work.Version
		if sample(func(h *host) bool { return slices.Contains(h.worker.Go.Versions, bound) }) > 0 {
			return best
		}
	}
	sample(func(*host) bool { return true })
	return best
}

// hasOther reports whether a search has not tried a host that is well.
func (hs *hosts) hasOther(s *search) bool {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return hs.hasOtherLocked(s)
}

func (hs *hosts) hasOtherLocked(s *search) bool {
	now := time.Now()
	h := hs.choose(s, now)
	return h != nil && h.isWell(now)
}

func (h *host) isBetter(other *host, s *search, now time.Time) bool {
	switch well := h.isWell(now); {
	case well != other.isWell(now):
		return well
	case !well:
		return h.failed.Before(other.failed)
	case h.nearness(s) != other.nearness(s):
		return h.nearness(s) > other.nearness(s)
	case h.load(s) != other.load(s):
		return h.load(s) < other.load(s)
	}
	return s.work.Kind == history.OrchestratorWork && h.kept < other.kept
}

// nearness is that of a worker that is not busy.
func (h *host) nearness(s *search) nearby.Nearness {
	if h.near == nearby.Far || h.load(s) >= busyLoad || h.kept >= busyKept {
		return nearby.Far
	}
	return h.near
}

// load is the part of a host's room that the steps of this node use.
func (h *host) load(s *search) float64 {
	limit := nodeLimit
	if h.worker != nil {
		limit = max(h.worker.Limits[s.work.Kind], 1)
	}
	return float64(len(h.visits)) / float64(limit)
}

func (h *host) isWell(now time.Time) bool { return !h.pulse.isSilent() && !h.hasFailed(now) }

func (h *host) hasFailed(now time.Time) bool { return now.Sub(h.failed) < failurePause }
