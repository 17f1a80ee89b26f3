package workers

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/oversized"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// A worker also goes on with its operations when its own node is gone. So the roster of a node lists the slow ones.
// Each other node is a witness: it tells leaders that the entity is held, and takes the answer. Quick operations are
// not listed, or a crash would stop their entities for the whole time limit. witnessattempts.go has the same for activities.

// maxSlowRuns bounds each of the two lists in a roster.
const maxSlowRuns = 4096

// slowRun is a run of operations that a worker has had for [slowOperations].
type slowRun struct {
	Token      string
	Entity     itemKey
	Partition  uint32
	Operations int
	Digest     uint64
	Left       time.Duration // of its time limit
}

// witnessed is a slow run on another node.
type witnessed struct {
	slowRun
	node    peer.NodeID
	process uint64
	until   time.Time
}

// slowWork lists the slow runs and attempts of this node's workers, for its roster.
type slowWork struct {
	pool *Pool

	// The pool's mutex guards these. The slices are replaced, never changed.
	runs     []slowRun
	attempts []slowAttempt
	watching bool
}

// watch has the slow runs and attempts published for as long as workers have any that may become slow.
// Call with the pool's mutex held.
func (s *slowWork) watch() {
	p := s.pool
	if s.watching {
		return
	}
	s.watching = true
	time.AfterFunc(holderPause, func() {
		if p.cfg.Ctx.Err() == nil && s.listRuns() {
			p.publish()
		}
	})
}

// listRuns reports whether the list of runs or that of attempts has changed.
func (s *slowWork) listRuns() bool {
	p := s.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	before, all := s.runs, p.holders()
	if s.runs, s.watching = nil, false; len(all) > 0 {
		s.watch()
	}
	slices.SortFunc(all, byAge)
	for _, le := range all {
		if le.sent && (le.link.disconnected.IsZero() || le.link.finishing()) && time.Since(le.began) >= slowOperations && len(s.runs) < maxSlowRuns {
			s.runs = append(s.runs, slowRun{le.token, entityOf(le.item), le.Partition, le.Operations, le.Digest, le.patience - time.Since(le.since)})
		}
	}
	return s.listAttempts() || !slices.EqualFunc(before, s.runs, func(a, b slowRun) bool { return a.Token == b.Token })
}

func byAge(a, b *lease) int { return cmp.Or(a.began.Compare(b.began), cmp.Compare(a.token, b.token)) }

// witness notes the slow runs in the roster of another node. Those of its earlier processes stay. Call with mu held.
func (d *Directory) witness(r roster) {
	maps.DeleteFunc(d.witnessed, func(_ string, w *witnessed) bool { return w.node == r.Node && w.process == r.Process })
	for _, run := range r.SlowRuns {
		d.witnessed[run.Token] = &witnessed{run, r.Node, r.Process, time.Now().Add(run.Left)}
	}
}

// limitWitnessed leaves a run whose node is gone the time of one operation: most SDKs cannot answer then, and the
// limits of a long run add up to hours. Call with mu held.
func (d *Directory) limitWitnessed(alive map[peer.NodeID]uint64) {
	for token, w := range d.witnessed {
		if left := time.Until(w.until); left <= 0 {
			delete(d.witnessed, token)
		} else if alive[w.node] != w.process && left > d.cfg.OperationTimeout {
			w.until = time.Now().Add(d.cfg.OperationTimeout)
		}
	}
}

// witnessedRuns returns the matching runs that are within their time.
func (d *Directory) witnessedRuns(match func(*witnessed) bool) (all []witnessed) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, w := range d.witnessed {
		if match(w) && time.Now().Before(w.until) {
			all = append(all, *w)
		}
	}
	return all
}

// HeldBeyondNode returns the node that went away while its worker had operations of an entity, and until when
// the entity waits for that worker. The node is empty if there is none.
func (d *Directory) HeldBeyondNode(hub history.TaskHub, id history.InstanceID) (node string, until time.Time) {
	for _, w := range d.witnessedRuns(func(w *witnessed) bool { return w.Entity.Hub == hub && w.Entity.Instance == id }) {
		if d.cfg.Processes()[w.node] != w.process && w.until.After(until) {
			node, until = string(w.node), w.until
		}
	}
	return node, until
}

// witness takes the answers of workers for slow runs and attempts whose own node does not. It is safe for concurrent use.
type witness struct {
	cfg       *Config
	directory *Directory
	pool      *Pool // keeps the answers for entities
	// offeredBytes are those of the answers in [witness.passOnLater].
	offeredBytes atomic.Int64
}

// take ends the slow run or attempt that an answer is for, if this node knows it.
func (wt *witness) take(a Answer) bool {
	if a.Kind == history.ActivityWork {
		return wt.takeResult(a)
	}
	wt.pool.mu.Lock() // a leader must find either the run or its answer
	defer wt.pool.mu.Unlock()
	d := wt.directory
	d.mu.Lock()
	defer d.mu.Unlock()
	w, known := d.witnessed[a.Token]
	if !known {
		w = d.claimedRun(a) // other nodes may be witnesses, so they must get the answer, too
	}
	if w == nil || w.Entity.Hub != a.From.Hub || a.Kind != history.EntityWork {
		return false
	}
	delete(d.witnessed, a.Token)
	if m, ok := a.Message.(*durabletask.EntityBatchResult); ok && !m.GetRequiresState() && (m.GetFailureDetails() == nil || oversized.Operations(m)) {
		if _, err := (&item{Operations: w.Operations}).batch(m); err != nil {
			wt.cfg.Log.Warn("worker sent an invalid answer", "entity", string(w.Entity.Instance), "error", err)
		} else {
			wt.pool.answers.keep(wt.cfg.Log, w.Entity, w.Partition, holding{Operations: w.Operations, Digest: w.Digest}, m)
		}
	}
	return known
}

// tellAll gives all nodes an answer that the node of its item has not taken. It reports whether one knew the run.
func (wt *witness) tellAll(ctx context.Context, f forwardedAnswer, asked []peer.NodeID) bool {
	f.Bearer = ""
	var wg sync.WaitGroup
	var known atomic.Bool
	known.Store(wt.take(f.Answer))
	for node := range wt.cfg.Processes() {
		if node == wt.cfg.Self || slices.Contains(asked, node) {
			continue
		}
		wg.Go(func() {
			if found, err := methodAnswer.Call(ctx, wt.cfg.RPC.Within(callPatience), node, f); err != nil {
				wt.cfg.Log.Debug("node did not take the answer of a worker", "peer", node, "error", err)
			} else if found {
				known.Store(true)
			}
		})
	}
	wg.Wait()
	return known.Load()
}

// maxOfferedBytes bounds the answers of [witness.passOnLater].
const maxOfferedBytes = 32 << 20

// passOnLater offers an answer that only witnesses have to the node of its item, for the time of one operation. That
// node may only be stalled or cut off. Its leader then still waits for it, and asks no witness. It returns false if
// there is no room for the answer.
func (wt *witness) passOnLater(f forwardedAnswer) bool {
	f.Answer.Message = nil
	size := int64(len(f.Encoded))
	if wt.offeredBytes.Add(size) > maxOfferedBytes {
		wt.offeredBytes.Add(-size)
		return false
	}
	go func() { // not in Tasks: a worker may answer while the node stops
		defer wt.offeredBytes.Add(-size)
		wt.offerAnswer(f)
	}()
	return true
}

func (wt *witness) offerAnswer(f forwardedAnswer) {
	ctx, cancel := context.WithTimeout(wt.cfg.Ctx, wt.cfg.OperationTimeout)
	defer cancel()
	for node := nodeOfToken(f.Answer.Token); node != wt.cfg.Self && pauseForHolder(ctx); {
		if wt.cfg.Processes()[node] == 0 {
			continue
		}
		_, err := methodAnswer.Call(ctx, wt.cfg.RPC.Within(callPatience), node, f)
		if err == nil {
			return
		}
		wt.cfg.Log.Debug("node did not take the answer of a worker", "peer", node, "error", err)
		if errors.Is(err, api.ErrInvalid) {
			return
		}
	}
}
