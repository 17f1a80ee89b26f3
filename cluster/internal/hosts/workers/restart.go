package workers

import (
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// When all nodes have ended, no witness is left. So each node stores a task hub before its workers get an attempt, and
// its next process gives them the grace of a worker that has disconnected. Meanwhile leaders begin no attempt of that
// task hub which may have been handed out (package activities). Nothing is stored of single attempts: an answer or a
// heartbeat names its own, and the node believes that. The leader decides whether it counts.

// maxClaims bounds the attempts that heartbeats make known.
const maxClaims = 8 * maxSlowRuns

// restart is the grace after the start of this process. It is safe for concurrent use.
type restart struct {
	started time.Time

	mu    sync.Mutex // guards until; it comes after all others
	until time.Time  // zero before the first survey, because no result can be recorded before

	storing sync.Mutex // guards the fields below; it comes before the directory's mu
	stored  []history.TaskHub
	final   bool // the node stops, and has stored its last word
}

// AfterRestart returns the task hubs whose workers may have attempts of earlier processes, and how long this node
// waits for them. The time is 0 if it has run for longer, and so is a witness. The first call begins the grace.
func (p *Pool) AfterRestart() (hubs []history.TaskHub, left time.Duration) {
	r := &p.directory.restart
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.until.IsZero() {
		r.until = time.Now().Add(p.Grace())
	}
	if left = time.Until(r.until); left <= 0 || !p.cfg.Restarted || p.cfg.Dev {
		return nil, 0
	}
	return p.cfg.EarlierHubs, left
}

// awaitedHubs returns the task hubs whose workers are within the grace after a restart.
func (d *Directory) awaitedHubs() []history.TaskHub {
	d.restart.mu.Lock()
	defer d.restart.mu.Unlock()
	if until := d.restart.until; until.IsZero() || time.Now().Before(until) {
		return d.cfg.EarlierHubs
	}
	return nil
}

// StoreHubs stores the task hubs whose workers may have attempts, if these have changed. Call it now and then, because
// graces end by time.
func (d *Directory) StoreHubs() {
	d.restart.storing.Lock()
	defer d.restart.storing.Unlock()
	d.storeHubsWith(roster{})
}

// storeHubsWith also counts a roster that is about to be learned. Call with storing held.
func (d *Directory) storeHubsWith(next roster) {
	hubs := next.hubsOfSDKs()
	d.mu.Lock()
	alive := d.cfg.Processes()
	for node, r := range d.rosters {
		if alive[node] == r.Process {
			hubs = append(hubs, r.hubsOfSDKs()...)
		}
	}
	d.mu.Unlock()
	d.storeHubs(hubs)
}

// StoreLastHubs is for a planned stop. The next process waits only for workers that are known to have attempts.
func (p *Pool) StoreLastHubs() {
	var hubs []history.TaskHub
	p.mu.Lock()
	for key := range p.byKey {
		if key.Kind != history.OrchestratorWork {
			hubs = append(hubs, key.Hub)
		}
	}
	p.mu.Unlock()
	d := p.directory
	d.restart.storing.Lock()
	defer d.restart.storing.Unlock()
	d.storeHubs(hubs)
	d.restart.final = true
}

// storeHubs stores some task hubs, and those whose workers this node waits for. Call with storing held.
func (d *Directory) storeHubs(hubs []history.TaskHub) {
	if d.cfg.StoreHubs == nil || d.cfg.Dev || d.restart.final || d.cfg.Ctx.Err() != nil { // a node that ends drops its leases
		return
	}
	hubs = append(hubs, d.awaitedHubs()...)
	d.mu.Lock()
	for t, w := range d.attempts {
		if w.left() > 0 && !slices.Contains(hubs, t.Hub) {
			hubs = append(hubs, t.Hub)
		}
	}
	for _, w := range d.witnessed {
		if time.Now().Before(w.until) {
			hubs = append(hubs, w.Entity.Hub)
		}
	}
	d.mu.Unlock()
	slices.Sort(hubs)
	if hubs = slices.Compact(hubs); slices.Equal(hubs, d.restart.stored) {
		return
	}
	d.restart.stored = hubs // also after an error: the next change tries again
	if err := d.cfg.StoreHubs(hubs); err != nil {
		d.cfg.Log.Warn("could not store which workers have activities; these may run again after a restart", "error", err)
	}
}

// hubsOfSDKs returns the task hubs whose workers of the Durable Task protocol may get or have attempts.
func (r roster) hubsOfSDKs() (hubs []history.TaskHub) {
	for _, w := range r.Workers {
		if w.Go == nil && (w.Filter == nil || len(w.Filter[history.ActivityWork])+len(w.Filter[history.EntityWork]) > 0) {
			hubs = append(hubs, w.Hub)
		}
	}
	for hub, activities := range r.OfDisconnected {
		if activities > 0 {
			hubs = append(hubs, hub)
		}
	}
	return hubs
}

// newAttemptToken returns a completion token that names its attempt.
func newAttemptToken(node peer.NodeID, id contract.AttemptID) string {
	return rand.Text() + "." + tokenOf(id).String() + "@" + string(node)
}

// claimOf returns the attempt that an answer names, if this node has reason to believe it; otherwise nil. Call with
// mu held.
func (d *Directory) claimOf(a Answer) *witnessedAttempt {
	_, text, _ := strings.Cut(a.Token, ".")
	text, _, _ = strings.Cut(text, "@")
	t, err := history.ParseAttemptToken(text)
	if err != nil || t.Hub != a.From.Hub {
		return nil
	}
	if w := d.attempts[t]; w != nil && w.isClaim() {
		return w
	}
	return d.newClaim(t)
}

// newClaim returns an attempt of an earlier process, or nil if its task hub is not awaited.
func (d *Directory) newClaim(t history.AttemptToken) *witnessedAttempt {
	if !slices.Contains(d.awaitedHubs(), t.Hub) {
		return nil
	}
	partition := d.cfg.PartitionOf(history.SlotOf(t.Hub, t.Instance))
	id := contract.AttemptID{Partition: partition, Hub: t.Hub, Instance: t.Instance, Execution: t.Execution, TaskID: t.TaskID, Fence: t.Fence}
	now := time.Now()
	return &witnessedAttempt{slowAttempt: slowAttempt{Attempt: id}, node: d.cfg.Self, process: ^d.cfg.Process, listed: now, gone: now}
}

// isClaim reports whether the attempt is known only from its worker. Its process is then one that is not alive.
func (w *witnessedAttempt) isClaim() bool { return w.Token == "" }
