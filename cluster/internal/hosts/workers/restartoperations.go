package workers

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// The grace after a restart (restart.go) also covers the operations of entities. Their token names the run, and has a
// hash of the entity's ID, which itself might not fit. Nodes keep the answer under that hash, and the leader asks them.

// restartAnswer has the results of [Pool.AfterRestart].
type restartAnswer struct {
	Hubs []history.TaskHub
	Left time.Duration
}

func (p *Pool) handleRestart(context.Context, peer.NodeID, struct{}) (a restartAnswer, _ error) {
	a.Hubs, a.Left = p.AfterRestart()
	return a, nil
}

// aliasOf returns the name under which nodes keep a claimed answer. No entity has such an ID.
func aliasOf(id history.InstanceID) history.InstanceID {
	return history.InstanceID(fmt.Sprintf("%x", xxhash.Sum64String(string(id))))
}

// newRunToken returns a completion token that names its operations.
func newRunToken(node peer.NodeID, it *item) string {
	return fmt.Sprintf("%s.%d-%d-%s@%s", rand.Text(), it.Operations, it.Digest, aliasOf(it.Position.Instance), node)
}

// claimedRun returns the run that an answer names, if its task hub is awaited; otherwise nil.
func (d *Directory) claimedRun(a Answer) *witnessed {
	_, text, _ := strings.Cut(a.Token, ".")
	text, _, _ = strings.Cut(text, "@")
	var operations uint8
	run := slowRun{Entity: itemKey{Hub: a.From.Hub, Kind: history.EntityWork}, Partition: math.MaxUint32} // no survey lists it
	if _, err := fmt.Sscanf(text, "%d-%d-%16s", &operations, &run.Digest, &run.Entity.Instance); err != nil || !slices.Contains(d.awaitedHubs(), a.From.Hub) {
		return nil
	}
	run.Operations = int(operations)
	return &witnessed{slowRun: run}
}

// restartGrace returns until when the workers of a task hub are awaited, because all nodes have restarted.
func (e *Executor) restartGrace(hub history.TaskHub) time.Time {
	hubs, left := e.pool.AfterRestart()
	until := time.Now().Add(left)
	for node := range e.cfg.Processes() {
		if node == e.cfg.Self || !time.Now().Before(until) {
			continue
		}
		a, err := methodRestart.Call(e.cfg.Ctx, e.cfg.RPC.Within(beatPatience), node, struct{}{})
		if err != nil { // so it is no witness either
			e.cfg.Log.Debug("node did not say whether it has restarted", "peer", node, "error", err)
			continue
		}
		hubs, until = slices.Concat(hubs, a.Hubs), time.Now().Add(min(time.Until(until), a.Left))
	}
	if !slices.Contains(hubs, hub) {
		return time.Time{}
	}
	return until
}

// awaitClaim waits for the answer to operations that may have been handed out before a restart of all nodes. It returns
// nil after the grace, and at once for any others.
func (e *Executor) awaitClaim(ctx context.Context, s *survey, it *item, req *contract.EntityRequest, fits func(int, uint64) bool) []byte {
	if !time.Now().Before(s.graceUntil) || req.Operations[0].Time.After(e.directory.restart.started) {
		return nil
	}
	if _, answered := s.claimed.Load(req.Key.Instance); answered { // workers get one run of an entity at a time
		return nil
	}
	alias := &item{Work: it.Work, Position: position{Instance: aliasOf(req.Key.Instance)}, Operations: it.Operations}
	for {
		if answer := e.awaitHolders(ctx, slices.Collect(maps.Keys(e.cfg.Processes())), alias, 0, fits); answer != nil {
			s.claimed.Store(req.Key.Instance, true)
			return answer
		}
		if !time.Now().Before(s.graceUntil) || !pauseForHolder(ctx) {
			return nil
		}
	}
}
