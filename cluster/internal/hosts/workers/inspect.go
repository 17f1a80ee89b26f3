package workers

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// Inspector asks all nodes what their workers run now. The [Directory] only knows what they offer. It is safe for
// concurrent use.
type Inspector struct {
	cfg       *Config
	directory *Directory
	pool      *Pool // of this node
}

// List returns the workers of a task hub on all nodes, by node. Nodes that do not answer are left out.
func (in *Inspector) List(ctx context.Context, hub history.TaskHub) ([]history.Worker, error) {
	elsewhere := askOthers(ctx, in, hub, methodList, hub)
	all := append(slices.Concat(elsewhere...), in.pool.listHere(hub)...)
	in.addSides(ctx, hub, all)
	slices.SortStableFunc(all, func(a, b history.Worker) int { return cmp.Compare(a.Node, b.Node) })
	return all, ctx.Err()
}

func (in *Inspector) handleList(_ context.Context, _ peer.NodeID, hub history.TaskHub) ([]history.Worker, error) {
	return in.pool.listHere(hub), nil
}

func (p *Pool) listHere(hub history.TaskHub) (all []history.Worker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.allLinks() {
		if l.Hub == hub && (l.disconnected.IsZero() || len(l.leases) > 0) {
			all = append(all, l.describe())
		}
	}
	for _, w := range p.cfg.goWorkers() {
		if w.Hub == hub {
			all = append(all, w)
		}
	}
	return all
}

// describe returns the worker as it is now. Call with the pool's mutex held.
func (l *link) describe() history.Worker {
	w := l.Worker
	w.Answered, w.Disconnected = l.answered, l.disconnected
	w.Limits[history.ActivityWork] = l.activityLimit()
	for kind, places := range l.places {
		w.Running[kind] = len(places)
	}
	return w
}

// WorkerOf returns the worker that has what an instance waits for: an attempt of an activity, or else the
// instance's own episode or operations. It returns nil if no node that answers has such a worker.
func (in *Inspector) WorkerOf(ctx context.Context, hub history.TaskHub, id history.InstanceID, c history.Cause) *history.Worker {
	key := itemKey{Hub: hub, Kind: history.OrchestratorWork, Instance: id}
	if c.Kind == history.WaitsForActivity {
		key.Kind, key.TaskID = history.ActivityWork, *c.Task
	} else if id.IsEntity() {
		key.Kind = history.EntityWork
	}
	w := in.pool.workerHere(key)
	if w == nil {
		w = cmp.Or(askOthers(ctx, in, hub, methodWorkerOf, key)...)
	}
	return in.whole(ctx, w)
}

func (in *Inspector) handleWorkerOf(_ context.Context, _ peer.NodeID, key itemKey) (*history.Worker, error) {
	return in.pool.workerHere(key), nil
}

// workerHere does not use byKey, which lacks queued leases and has the task IDs that workers know.
func (p *Pool) workerHere(key itemKey) *history.Worker {
	if p.cfg.GoWorkerOf != nil {
		if w := p.cfg.GoWorkerOf(key.Hub, key.Kind, key.Instance, key.TaskID); w != nil {
			return w
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.allLinks() {
		for le := range l.leases {
			sameTask := le.activity == nil || le.activity.Attempt.TaskID == key.TaskID
			if l.Hub == key.Hub && le.Work.Kind == key.Kind && le.Position.Instance == key.Instance && sameTask && (le.wanted() || le.holds()) {
				w := l.describe()
				if le.activity == nil && l.backlog.mayWait(le) || l.waits(le, l.heldStep(time.Now())) {
					w.Ahead = l.backlog.ahead(le)
				}
				return &w
			}
		}
	}
	return nil
}

// askOthers calls all other nodes that have workers of a task hub. The reply of a node that does not answer is empty.
func askOthers[Request, Reply any](ctx context.Context, in *Inspector, hub history.TaskHub, method rpc.Method[Request, Reply], req Request) []Reply {
	nodes := in.directory.otherNodes(hub)
	replies := make([]Reply, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() {
			reply, err := method.Call(ctx, in.cfg.RPC.Within(callPatience), node, req)
			if err != nil {
				in.cfg.Log.Debug("node did not answer about its workers", "peer", node, "method", method.Name(), "error", err)
				return
			}
			replies[i] = reply
		})
	}
	wg.Wait()
	return replies
}
