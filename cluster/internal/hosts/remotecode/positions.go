package remotecode

import (
	"time"

	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/steps"
)

// position says which host has a copy of an execution.
type position struct {
	host     *host
	mark     steps.Mark
	episodes int64     // that the copy has run
	since    time.Time // when the execution came to the host, or last tried to leave it
	// unfitHere is set if this node has code for the execution that has not run it. To try it again would cost a
	// replay for each step.
	unfitHere bool
}

// positionBytes is the memory of a position with its key.
const positionBytes = 320

// trash has the executions that a host should be told to forget.
type trash struct {
	keys     map[contract.ExecutionKey]struct{}
	sending  bool
	failures int // in a row
}

// isUnfitHere reports whether this node's code need not be asked.
func (hs *hosts) isUnfitHere(key contract.ExecutionKey) bool {
	if hs.placed.Load() == 0 {
		return false
	}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return hs.positions[key].unfitHere
}

// Keeper is that of a [leader.Config].
func (e *Executor) Keeper(key contract.ExecutionKey) (process string, mark uint64) {
	hs := e.hosts
	if hs.placed.Load() == 0 {
		return "", 0
	}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	at := hs.positions[key]
	if at.host == nil || at.host.worker == nil {
		return "", 0
	}
	return at.host.id.process, uint64(at.mark)
}

// place notes that the host of a visit has a copy now. Call with mu held.
func (hs *hosts) place(v *visit) {
	s, since := v.search, time.Now()
	switch old := hs.positions[s.key]; {
	case old.host == v.host:
		since = old.since
	case old.host != nil:
		hs.forgetLocked(s.key)
		fallthrough
	default:
		hs.makeRoom()
		v.host.kept++
		hs.placed.Add(1)
	}
	hs.positions[s.key] = position{host: v.host, mark: v.mark, episodes: s.episodesAfter, since: since, unfitHere: s.unfitHere}
}

// makeRoom drops a position at random if there are too many. Call with mu held.
func (hs *hosts) makeRoom() {
	if len(hs.positions) < hs.maxPositions() {
		return
	}
	for key := range hs.positions {
		hs.forgetLocked(key)
		return
	}
}

func (hs *hosts) maxPositions() int {
	if hs.cluster.KeptBytes <= 0 {
		return 100_000
	}
	return int(hs.cluster.KeptBytes/positionBytes) + 1
}

// forget drops the position of an execution, and has its host drop the copy.
func (hs *hosts) forget(key contract.ExecutionKey) {
	if hs.placed.Load() == 0 {
		return
	}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.forgetLocked(key)
}

func (hs *hosts) forgetEpoch(partition uint32, epoch uint64) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	for key := range hs.positions {
		if key.Partition == partition && key.Epoch == epoch {
			hs.forgetLocked(key)
		}
	}
}

func (hs *hosts) forgetLocked(key contract.ExecutionKey) {
	if h := hs.unplace(key); h != nil {
		hs.discard(h, key)
	}
}

// unplace drops a position, and returns its host; nil if there is none. Call with mu held.
func (hs *hosts) unplace(key contract.ExecutionKey) *host {
	h := hs.positions[key].host
	if h != nil {
		delete(hs.positions, key)
		h.kept--
		hs.placed.Add(-1)
	}
	return h
}

// discard plans to tell a host to drop its copy. That only saves memory, so it may be left out. Call with mu held.
func (hs *hosts) discard(h *host, key contract.ExecutionKey) {
	if h.trash.keys == nil {
		h.trash.keys = make(map[contract.ExecutionKey]struct{})
	}
	if len(h.trash.keys) < hs.maxPositions() {
		h.trash.keys[key] = struct{}{}
	}
	hs.tend(h)
}
