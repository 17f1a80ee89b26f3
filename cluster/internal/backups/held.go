package backups

import (
	"bytes"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/journal"
	"github.com/reprise-run/reprise/internal/rowpage"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
)

// heldPatience is how long a node holds a state that nobody reads. The stores cannot free what they
// have deleted since.
const heldPatience = 5 * time.Minute

// maxHeld is how many states of a partition a node holds, so that backups to several places can be
// made at the same time.
const maxHeld = 4

// Held are the states of partitions that this node holds for backups. It is safe for
// concurrent use.
type Held struct {
	mu       sync.Mutex // guards the fields below
	states   map[heldKey]*State
	dropping sync.WaitGroup
	closed   bool
}

type heldKey struct {
	partition uint32
	cut       uint64
}

// State is the state of one partition at a cut.
type State struct {
	leader.HeldState
	expiry *time.Timer

	mu       sync.Mutex // held while Rows is used
	closed   bool
	changes  journal.Reader
	lastSize int // of a page; the next one is mostly similar
}

// Page is BackupPage of package cluster.
type Page struct {
	Rows    []byte
	Sum     [32]byte
	Size    int
	Last    []byte
	More    bool
	Changes bool
}

// NewHeld returns an empty set of states.
func NewHeld() *Held { return &Held{states: make(map[heldKey]*State)} }

// Hold takes a state from a leader. If there are too many of the partition, it forgets the oldest
// one. It does not block.
func (h *Held) Hold(taken leader.HeldState) {
	s := &State{HeldState: taken}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		s.close()
		return
	}
	var oldest *State
	count := 0
	for _, old := range h.states {
		if old.Partition == s.Partition {
			count++
			if oldest == nil || old.Cut < oldest.Cut {
				oldest = old
			}
		}
	}
	if count == maxHeld {
		h.dropLocked(oldest)
	}
	s.expiry = time.AfterFunc(heldPatience, func() { h.drop(func(x *State) bool { return x == s }) })
	h.states[heldKey{s.Partition, s.Cut}] = s
}

// drop forgets the states that match.
func (h *Held) drop(match func(*State) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return
	}
	for _, s := range h.states {
		if match(s) {
			h.dropLocked(s)
		}
	}
}

// DropCut forgets the states of a cut.
func (h *Held) DropCut(cut uint64) { h.drop(func(s *State) bool { return s.Cut == cut }) }

// DropAll forgets the states of all backups, so that the stores can free what they have deleted since. Those of the
// collector stay, because it makes space.
func (h *Held) DropAll() { h.drop(func(s *State) bool { return s.Cut%collectorCuts != 0 }) }

// dropLocked forgets a state, and closes it when nobody reads it any more. Call with mu held.
func (h *Held) dropLocked(s *State) {
	s.expiry.Stop()
	delete(h.states, heldKey{s.Partition, s.Cut})
	h.dropping.Go(s.close)
}

// Close forgets all states. The stores must be open until it returns.
func (h *Held) Close() {
	h.mu.Lock()
	for _, s := range h.states {
		h.dropLocked(s)
	}
	h.closed = true
	h.mu.Unlock()
	h.dropping.Wait()
}

// Get returns the state of a partition at a cut. Error: ErrCutGone.
func (h *Held) Get(partition uint32, cut uint64) (*State, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.states[heldKey{partition, cut}]
	if s == nil {
		return nil, fmt.Errorf("partition %d at cut %d: %w", partition, cut, rpc.ErrCutGone)
	}
	s.expiry.Reset(heldPatience)
	return s, nil
}

func (s *State) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	_ = s.Rows.Close() // Read has returned the errors that matter
}

// rowsLocked returns the rows behind a key, up to the end of their page.
func (s *State) rowsLocked(after []byte) (p Page, err error) {
	meta := partition.MetaKey(s.Partition) // the first key that is not one of the log
	from := meta
	if len(after) > 0 {
		from = append(after, 0)
	}
	p.Rows = make([]byte, 0, min(s.lastSize, 1<<20)*9/8)
	for s.Rows.SeekGE(from); s.Rows.Valid(); s.Rows.Next() {
		// Each cut changes the record of the partition, so it has a page of its own.
		if p.Last != nil && (rowpage.Ends(p.Rows, p.Last) || bytes.Equal(p.Last, meta)) {
			p.More = true
			break
		}
		value, err := s.Rows.Value()
		if err != nil {
			return p, err
		}
		p.Rows = rowpage.Append(p.Rows, s.Rows.Key(), value)
		p.Last = append(p.Last[:0], s.Rows.Key()...)
	}
	return p, s.Rows.Error()
}
