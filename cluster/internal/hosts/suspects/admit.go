package suspects

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/suspicion"
	"github.com/reprise-run/reprise/partition/leader"
)

// Trials run on the youngest node. It has usually just died, so it leads little and runs nothing that has lasted,
// and the others keep the majority.
//
// A leader gets a place there before it records that a suspect begins. Otherwise a death would also count for
// all suspects that the leaders of other partitions have only offered.

const (
	// returnTimeout is how long trials wait for a node that has died, so that a second one does not die meanwhile.
	returnTimeout = 10 * time.Second
	// headStart is how much earlier than its known culprits the other attempts of a held name may have its next try.
	headStart = 10 * time.Second
	// maxAsks bounds the places that a node asks for at a time.
	maxAsks = 64
)

// nodeLabel has the name of a node. With it, options choose that node. Labels of users have no zero byte.
const nodeLabel = "\x00node"

// Labels returns the labels under which the dispatcher must know a node.
func Labels(id peer.NodeID, labels map[string]string) map[string]string {
	all := map[string]string{nodeLabel: string(id)}
	maps.Copy(all, labels)
	return all
}

// onlyOn returns options that only one node can meet.
func onlyOn(id peer.NodeID, options *history.TaskOptions) *history.TaskOptions {
	var only history.TaskOptions
	if options != nil {
		only = *options
	}
	only.Nodes = Labels(id, only.Nodes)
	return &only
}

// askKey is the same for suspects that can use the same place.
type askKey struct {
	partition uint32
	work      history.Work
	level     int
	node      peer.NodeID
}

// ask is a request for a place.
type ask struct {
	process uint64
	until   time.Time // when the place expires; zero: it is not granted yet
}

// Admit implements [suspicion.Warden].
func (w *Warden) Admit(a suspicion.Attempt) (node, program string, ok bool) {
	defer w.wakeLeadersLater()
	id, n, found := w.trialNode(a)
	if !found || w.mustPause(a, n.program) {
		return "", "", false
	}
	if !w.Dispatcher.HasRoom(a.Work, onlyOn(id, a.Options), 1) {
		w.claimRoom(id, a.Work)
		return "", "", false
	}
	key, now, s := askKey{a.Partition, a.Work, a.Level, id}, time.Now(), w.scopeOf(a.Work)
	limited := w.isLimited(id, a)
	if limited {
		w.claimRoom(id, a.Work)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.asks, func(k askKey, old *ask) bool {
		return !old.until.IsZero() && (now.After(old.until) || old.process != w.node(k.node).process)
	})
	switch old := w.asks[key]; {
	case old != nil && !old.until.IsZero():
		delete(w.asks, key)
		return string(id), n.program, true
	case limited && now.Before(w.node(id).closed[s]):
		// Each request keeps the node closed, and so keeps the trial from a node that has room.
	case old == nil && len(w.asks) < maxAsks:
		w.asks[key] = &ask{process: n.process}
		req := placeRequest{Name: w.nameOf(a.Work), Partition: a.Partition, Level: a.Level, Own: a.Own, Ran: a.Ran, AtMostOnce: atMostOnce(a.Options)}
		w.cfg.Tasks.Go(func() { w.askForPlace(key, req) })
	}
	return "", "", false
}

// isLimited reports whether a node has refused an activity for its limits, and has not offered room since.
func (w *Warden) isLimited(id peer.NodeID, a suspicion.Attempt) bool {
	err := w.Dispatcher.Obstacle(a.Work, onlyOn(id, a.Options))
	return errors.Is(err, leader.ErrLimited) || errors.Is(err, leader.ErrHubLimited)
}

func (w *Warden) mustPause(a suspicion.Attempt, program string) bool {
	now := time.Now()
	if a.Own >= suspicion.Held {
		now = now.Add(-headStart)
	}
	return w.table.get(w.nameOf(a.Work).subject()).pauses(program, now)
}

func (w *Warden) askForPlace(key askKey, req placeRequest) {
	var err error
	granted, began := false, time.Now()
	if key.node == w.cfg.Self {
		granted = w.awaitPlace(w.cfg.Ctx, &req, askTimeout) != nil
	} else if granted, err = methodPlace.Call(w.cfg.Ctx, w.cfg.RPC.Within(askTimeout+newsTimeout), key.node, req); err != nil {
		w.cfg.Log.Debug("could not ask for the trial of a suspect", "peer", key.node, "error", err)
	}
	w.mu.Lock()
	if granted {
		w.asks[key].until = time.Now().Add(placeTimeout / 2) // the rest is for the commit
	} else {
		delete(w.asks, key)
	}
	w.mu.Unlock()
	if granted || time.Since(began) >= askTimeout { // then it asks again before lower levels overtake it
		w.wakeLeaders()
	}
	w.wakeLeadersLater()
}

// trialNode returns the node for the trial of an attempt: one that has trials already, or else the youngest
// with room, or else the youngest.
func (w *Warden) trialNode(a suspicion.Attempt) (_ peer.NodeID, _ node, found bool) {
	type candidate struct {
		node
		id   peer.NodeID
		rank int
	}
	var all []candidate
	s, now, alive := w.scopeOf(a.Work), time.Now(), w.cfg.Nodes()
	w.mu.Lock()
	awaited := false
	for _, n := range w.nodes {
		awaited = awaited || s == "" && n.gone && now.Sub(n.crashed) < returnTimeout
	}
	for _, id := range alive {
		c := candidate{node: *w.node(id), id: id}
		if now.Before(c.closed[s]) {
			c.rank = 2
		}
		all = append(all, c)
	}
	w.mu.Unlock()
	all = slices.DeleteFunc(all, func(c candidate) bool {
		return errors.Is(w.Dispatcher.Obstacle(a.Work, onlyOn(c.id, a.Options)), leader.ErrNoNode)
	})
	if awaited || len(all) == 0 {
		return "", node{}, false
	}
	for i, c := range all {
		if c.rank == 0 && w.Dispatcher.HasRoom(a.Work, onlyOn(c.id, a.Options), 1) && !w.isLimited(c.id, a) {
			all[i].rank = 1
		}
		if c.gone { // or only the connection to it was lost
			all[i].rank = -1
		}
	}
	best := slices.MaxFunc(all, func(a, b candidate) int {
		return cmp.Or(a.rank-b.rank, a.started.Compare(b.started), cmp.Compare(a.id, b.id))
	})
	if s != "" {
		best.program = w.workerProgram(activityName{s, a.Work.Name})
	}
	return best.id, best.node, true
}

// Program implements [suspicion.Warden].
func (w *Warden) Program(a suspicion.Attempt) string {
	_, n, _ := w.trialNode(a)
	return n.program
}

// Dispatch implements [leader.Dispatcher]. Other attempts avoid the nodes that are closed for trials: those that run
// at most once always do, and the rest while other nodes have room. None takes room that a suspect has claimed.
func (w *Warden) Dispatch(task contract.ActivityTask) bool {
	if task.TrialNode != "" {
		task.Options = onlyOn(peer.NodeID(task.TrialNode), task.Options)
		return w.Dispatcher.Dispatch(task)
	}
	open, anyClosed := w.openNodes(task.Work())
	claimed := w.claimedNodes(task.Work())
	switch {
	case anyClosed && w.dispatchAmong(open, claimed, task):
		return true
	case anyClosed && atMostOnce(task.Options):
	case len(claimed) == 0:
		return w.Dispatcher.Dispatch(task)
	case w.dispatchAmong(w.cfg.Nodes(), claimed, task):
		return true
	}
	w.wakeLeadersLater()
	return false
}

// dispatchAmong gives an attempt to one of some nodes that is not claimed, and reports whether one had room.
func (w *Warden) dispatchAmong(nodes, claimed []peer.NodeID, task contract.ActivityTask) bool {
	first, options := int(w.turn.Add(1)%1024), task.Options
	for i := range nodes {
		id := nodes[(first+i)%len(nodes)]
		if task.Options = onlyOn(id, options); !slices.Contains(claimed, id) && w.Dispatcher.Dispatch(task) {
			return true
		}
	}
	return false
}

// HasRoom implements [leader.Dispatcher].
func (w *Warden) HasRoom(work history.Work, options *history.TaskOptions, attempts int) bool {
	if !atMostOnce(options) || w.Level(work) >= suspicion.Suspect { // then it needs a trial itself
		return w.Dispatcher.HasRoom(work, options, attempts)
	}
	open, anyClosed := w.openNodes(work)
	if !anyClosed {
		return w.Dispatcher.HasRoom(work, options, attempts)
	}
	w.wakeLeadersLater()
	return slices.ContainsFunc(open, func(id peer.NodeID) bool { return w.Dispatcher.HasRoom(work, onlyOn(id, options), attempts) })
}

func atMostOnce(options *history.TaskOptions) bool { return options != nil && options.AtMostOnce }

// openNodes returns the nodes that have no trials in the scope of an activity, if there are others.
func (w *Warden) openNodes(work history.Work) (open []peer.NodeID, anyClosed bool) {
	if !w.anyClosed.Load() {
		return nil, false
	}
	s, now, alive := w.scopeOf(work), time.Now(), w.cfg.Nodes()
	w.mu.Lock()
	defer w.mu.Unlock()
	inAnyScope := false
	for _, n := range w.nodes {
		maps.DeleteFunc(n.closed, func(_ scope, until time.Time) bool { return !now.Before(until) })
		inAnyScope = inAnyScope || len(n.closed) > 0
	}
	w.anyClosed.Store(inAnyScope)
	for _, id := range alive {
		if w.node(id).closed[s].IsZero() {
			open = append(open, id)
		}
	}
	return open, len(open) < len(alive)
}

// Explain implements [suspicion.Warden].
func (w *Warden) Explain(a suspicion.Attempt) suspicion.Wait {
	r := w.table.get(w.nameOf(a.Work).subject())
	switch {
	case r.isHeld():
		return suspicion.Wait{HeldUntil: r.Until, Reason: "all attempts of this activity are quarantined: it has ended processes in " + r.describeCulprits(a.Hub)}
	case a.Own >= suspicion.Suspect:
		return suspicion.Wait{Reason: "processes have ended while it ran, so it waits for a trial, apart from other suspects"}
	case r.Level >= suspicion.Suspect:
		return suspicion.Wait{Reason: "processes have ended while this activity ran, so its attempts wait until one has passed a trial"}
	}
	if !atMostOnce(a.Options) {
		return suspicion.Wait{}
	}
	open, anyClosed := w.openNodes(a.Work)
	if anyClosed && !slices.ContainsFunc(open, func(id peer.NodeID) bool { return w.Dispatcher.Obstacle(a.Work, onlyOn(id, a.Options)) == nil }) {
		return suspicion.Wait{Reason: "it runs at most once, and the nodes with room are trying activities that may end the process"}
	}
	return suspicion.Wait{}
}
