package workers

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/peer"
)

// Directory knows the workers of all nodes. It is only a hint: the node of a worker has the last word. It is safe
// for concurrent use.
type Directory struct {
	cfg *Config
	// These have capacity 1.
	untold    chan struct{} // another node may not know this node's roster
	postponed chan struct{} // an instance was parked although a worker wants it
	recovered chan struct{} // a worker has room again

	restart restart

	mu      sync.Mutex // guards the fields below, and the candidates
	rosters map[peer.NodeID]roster
	byHub   map[history.TaskHub][]*candidate // of the nodes that are alive
	choices uint64

	witnessed map[string]*witnessed // by token
	attempts  map[history.AttemptToken]*witnessedAttempt
}

// roster lists the workers of one process of a node. Each node tells all others its own.
type roster struct {
	Node    peer.NodeID
	Process uint64
	Version uint64 // grows with each change; 0: the process has never had a worker
	Workers []history.Worker
	// OfDisconnected counts the activities that disconnected workers may still answer. It may be too high.
	OfDisconnected map[history.TaskHub]int
	// SentAway are the task hubs whose workers the node has sent away, because it is drained.
	SentAway  []history.TaskHub `msgpack:",omitempty"`
	SlowRuns  []slowRun         `msgpack:",omitempty"`
	Silent    []silentWorker    `msgpack:",omitempty"`
	Finishing []finishingWorker `msgpack:",omitempty"`
	// WithSides are the task hubs whose Go workers have side connections to the node.
	WithSides []history.TaskHub `msgpack:",omitempty"`
	// SlowAttempts are the attempts for which other nodes are witnesses.
	SlowAttempts []slowAttempt `msgpack:",omitempty"`
}

// finishingWorker gets no new items, because its token has expired; see [link.finishing].
type finishingWorker struct {
	Hub    history.TaskHub
	Name   string
	Filter *history.WorkFilter
}

// serves reports whether workers of a task hub are connected, or may still answer.
func (r roster) serves(hub history.TaskHub) bool {
	return r.OfDisconnected[hub] > 0 || slices.Contains(r.WithSides, hub) || slices.ContainsFunc(r.Workers, func(w history.Worker) bool { return w.Hub == hub }) ||
		slices.ContainsFunc(r.Finishing, func(w finishingWorker) bool { return w.Hub == hub })
}

// tellPause is how long a node waits before it sends its roster again to a node that did not take it.
const tellPause = 200 * time.Millisecond

func newDirectory(cfg *Config) *Directory {
	return &Directory{
		cfg: cfg, rosters: make(map[peer.NodeID]roster), witnessed: make(map[string]*witnessed),
		attempts: make(map[history.AttemptToken]*witnessedAttempt), restart: restart{started: time.Now(), stored: cfg.EarlierHubs},
		untold: make(chan struct{}, 1), postponed: make(chan struct{}, 1), recovered: make(chan struct{}, 1),
	}
}

// Start starts what the directory does until the node stops.
func (d *Directory) Start() {
	d.cfg.Tasks.Go(d.tellOthers)
	d.cfg.Tasks.Go(d.retryPostponed)
}

// Any reports whether the cluster has workers.
func (d *Directory) Any() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.byHub) > 0
}

// Wants reports whether a worker asks for some work.
func (d *Directory) Wants(work history.Work) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.byHub[work.Hub], func(c *candidate) bool { return d.cfg.wants(&c.Worker, work) })
}

// Wanting returns the names of the workers that ask for some work.
func (d *Directory) Wanting(work history.Work) (names []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.byHub[work.Hub] {
		if d.cfg.wants(&c.Worker, work) {
			names = append(names, c.Name)
		}
	}
	return names
}

// Finishing returns the names of the workers that would get some work if their tokens had not expired.
func (d *Directory) Finishing(work history.Work) (names []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for node, r := range d.rosters {
		for _, w := range r.Finishing {
			if w.Hub == work.Hub && r.Process == d.cfg.Processes()[node] && d.cfg.wants(&history.Worker{Filter: w.Filter}, work) {
				names = append(names, w.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// NamesInFilters returns the names for which workers ask, with the task hub and the kind of some work.
func (d *Directory) NamesInFilters(like history.Work) (names []string) {
	for _, w := range d.Workers(like.Hub) {
		if w.Filter != nil {
			names = slices.AppendSeq(names, maps.Keys(w.Filter[like.Kind]))
		}
	}
	return names
}

// AnyIn reports whether a task hub has workers.
func (d *Directory) AnyIn(hub history.TaskHub) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.byHub[hub]) > 0
}

// AnyAt reports whether workers of a task hub are connected to a node, or may still answer there.
func (d *Directory) AnyAt(node peer.NodeID, hub history.TaskHub) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.rosters[node]
	return r.serves(hub) && r.Process == d.cfg.Processes()[node] // a new process without workers sends no roster
}

// AnyListed reports whether the last roster of any node has workers of a task hub, even if that node has gone.
func (d *Directory) AnyListed(hub history.TaskHub) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range d.rosters {
		if r.serves(hub) {
			return true
		}
	}
	return false
}

// AnyOfOtherSDKs is [Directory.AnyListed] without Go workers.
func (d *Directory) AnyOfOtherSDKs(hub history.TaskHub) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range d.rosters {
		if slices.ContainsFunc(r.Workers, func(w history.Worker) bool { return w.Hub == hub && w.Go == nil }) {
			return true
		}
	}
	return false
}

// OfSDKs returns the IDs of the workers that get turns by the Durable Task protocol, by node and age.
func (d *Directory) OfSDKs() map[history.TaskHub][]string {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make(map[history.TaskHub][]string)
	for hub, candidates := range d.byHub {
		for _, c := range candidates {
			if c.Go == nil && !d.isDrained(c) && (c.Filter == nil || len(c.Filter[history.OrchestratorWork]) > 0) {
				all[hub] = append(all[hub], c.ID)
			}
		}
	}
	return all
}

// CountHere returns how many workers are connected to this node.
func (d *Directory) CountHere() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.rosters[d.cfg.Self].Workers)
}

// Capacity returns how many attempts of an activity the workers of a node take at a time, apart from their
// reserve for other activities. It adds the activities of disconnected workers, because leaders count them as running there. These can at most double the capacity.
// Otherwise a worker that keeps crashing would take ever more.
func (d *Directory) Capacity(node peer.NodeID, work history.Work) (sum int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.byHub[work.Hub] {
		if c.Node == string(node) && d.cfg.wants(&c.Worker, work) {
			sum += c.Limits[work.Kind]
			if keepsReserve(&c.Worker) {
				sum -= slots.Reserve(c.Limits[work.Kind])
			}
		}
	}
	return sum + min(d.rosters[node].OfDisconnected[work.Hub], sum)
}

// Workers returns the workers of a task hub, by node and age. Their fields Running and Answered are not set.
func (d *Directory) Workers(hub history.TaskHub) (all []history.Worker) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.byHub[hub] {
		all = append(all, c.Worker)
	}
	return all
}

// otherNodes returns the other nodes whose workers of a task hub are connected, or may still answer.
func (d *Directory) otherNodes(hub history.TaskHub) (nodes []peer.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for node, process := range d.cfg.Processes() {
		if r := d.rosters[node]; node != d.cfg.Self && r.Process == process && r.serves(hub) {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// NodesChanged is called after nodes have come or gone.
func (d *Directory) NodesChanged() {
	chans.Signal(d.untold)
	d.refresh()
}

// handleRoster reports whether it has taken a roster. It refuses one of a process that it does not know, because
// that may be older than the one that it has.
func (d *Directory) handleRoster(_ context.Context, _ peer.NodeID, r roster) (bool, error) {
	if d.cfg.Processes()[r.Node] != r.Process {
		return false, nil
	}
	d.learn(r)
	return true, nil
}

// learn takes the roster of any node.
func (d *Directory) learn(r roster) {
	d.restart.storing.Lock()
	d.storeHubsWith(r) // before a new worker gets an attempt
	d.mu.Lock()
	if old := d.rosters[r.Node]; old.Process != r.Process || old.Version < r.Version {
		if d.rosters[r.Node] = r; r.Node != d.cfg.Self {
			d.witness(r)
			d.witnessAttempts(r)
		}
	}
	d.mu.Unlock()
	d.restart.storing.Unlock()
	d.NodesChanged()
}

// refresh makes the candidates from the rosters. The roster of a node that seems dead stays: that node may come
// back without knowing that it was missed.
func (d *Directory) refresh() {
	idle.Of(d.cfg.Ctx).Stir()
	d.mu.Lock()
	alive, changed := d.cfg.Processes(), false
	d.limitWitnessed(alive)
	d.limitAttempts(alive)
	old := make(map[string]*candidate)
	for _, candidates := range d.byHub {
		for _, c := range candidates {
			old[c.ID] = c
		}
	}
	d.byHub = make(map[history.TaskHub][]*candidate)
	for _, node := range slices.Sorted(maps.Keys(d.rosters)) {
		if alive[node] != d.rosters[node].Process {
			continue
		}
		for _, w := range d.rosters[node].Workers {
			c := old[w.ID]
			if c == nil || c.isOutdated(w) {
				c, changed = newCandidate(w), true
			}
			delete(old, w.ID)
			d.byHub[w.Hub] = append(d.byHub[w.Hub], c)
		}
	}
	for _, c := range old {
		if _, ok := alive[peer.NodeID(c.Node)]; !ok {
			c.loseNode()
		}
	}
	d.mu.Unlock()
	if changed || len(old) > 0 {
		d.cfg.Changed()
	}
}

// tellOthers sends this node's roster to each process that does not have it.
func (d *Directory) tellOthers() {
	told := make(map[uint64]uint64) // versions, by process
	var again <-chan time.Time
	for {
		select {
		case <-d.cfg.Ctx.Done():
			return
		case <-d.untold:
		case <-again:
		}
		var all bool
		if told, all = d.tell(told); !all {
			again = time.After(tellPause)
		}
	}
}

// tell sends the roster once. It returns the versions that the other processes have now, and whether all have
// the newest.
func (d *Directory) tell(before map[uint64]uint64) (after map[uint64]uint64, all bool) {
	d.mu.Lock()
	own := d.rosters[d.cfg.Self]
	d.mu.Unlock()
	var wg sync.WaitGroup
	var mu sync.Mutex // guards after
	after = make(map[uint64]uint64)
	alive := d.cfg.Processes()
	for node, process := range alive {
		wg.Go(func() {
			if node != d.cfg.Self && before[process] != own.Version {
				if taken, err := methodRoster.Call(d.cfg.Ctx, d.cfg.RPC.Within(callPatience), node, own); !taken {
					d.cfg.Log.Debug("node did not take the list of workers", "peer", node, "error", err)
					return
				}
			}
			mu.Lock()
			defer mu.Unlock()
			after[process] = own.Version
		})
	}
	wg.Wait()
	return after, len(after) == len(alive)
}
