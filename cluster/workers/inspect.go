package workers

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// List returns the workers of a task hub on all nodes, by node and age. Nodes that do not answer are left out.
func (p *Pool) List(ctx context.Context, hub history.TaskHub) ([]history.Worker, error) {
	elsewhere := askOthers[[]history.Worker](ctx, p, hub, methodList, hub)
	all := append(slices.Concat(elsewhere...), p.listHere(hub)...)
	slices.SortStableFunc(all, func(a, b history.Worker) int { return cmp.Compare(a.Node, b.Node) })
	return all, ctx.Err()
}

func (p *Pool) handleList(_ context.Context, hub history.TaskHub) ([]history.Worker, error) {
	return p.listHere(hub), nil
}

func (p *Pool) listHere(hub history.TaskHub) (all []history.Worker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.links[hub] {
		w := l.Worker
		w.Answered = l.answered
		for kind, places := range l.places {
			w.Running[kind] = len(places)
		}
		all = append(all, w)
	}
	return all
}

// WorkerOf names the worker that has what an instance waits for: an attempt of an activity, or else the instance's
// own episode or operations. The name is empty if no node that answers has such a worker.
func (p *Pool) WorkerOf(ctx context.Context, hub history.TaskHub, id history.InstanceID, c history.Cause) string {
	key := itemKey{Hub: hub, Kind: history.OrchestratorWork, Instance: id}
	if c.Kind == history.WaitsForActivity {
		key.Kind, key.TaskID = history.ActivityWork, *c.Task
	} else if id.IsEntity() {
		key.Kind = history.EntityWork
	}
	if name := p.workerHere(key); name != "" {
		return name
	}
	return cmp.Or(askOthers[string](ctx, p, hub, methodWorkerOf, key)...)
}

func (p *Pool) handleWorkerOf(_ context.Context, key itemKey) (string, error) {
	return p.workerHere(key), nil
}

func (p *Pool) workerHere(key itemKey) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	entitiesV1 := itemKey{Hub: key.Hub, Kind: key.Kind} // their keys have no instance
	for _, le := range slices.Concat(p.byKey[key], p.byKey[entitiesV1]) {
		if le.wanted() && le.Position.Instance == key.Instance {
			return le.link.Name
		}
	}
	return ""
}

// askOthers calls all other nodes that have workers of a task hub. The reply of a node that does not answer is empty.
func askOthers[Reply any](ctx context.Context, p *Pool, hub history.TaskHub, method peer.Method, req any) []Reply {
	nodes := p.directory.otherNodes(hub)
	replies := make([]Reply, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() {
			var err error
			if replies[i], err = call[Reply](ctx, p.cfg, node, method, req, callPatience); err != nil {
				p.cfg.Log.Debug("node did not answer about its workers", "peer", node, "method", method, "error", err)
			}
		})
	}
	wg.Wait()
	return replies
}
