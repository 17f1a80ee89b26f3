package workers

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// holderPause is the time between two questions to the node of a worker that holds an entity.
const holderPause = 500 * time.Millisecond

// surveyKey names the entities of one task hub in one leadership.
type surveyKey struct {
	Partition uint32
	Epoch     uint64
	Hub       history.TaskHub
}

// survey finds the entities that workers have from earlier leaders. A leader makes it before its first operation.
type survey struct {
	done chan struct{} // closed when all nodes have answered, or are given up
	// graceUntil is set before that, if all nodes have restarted. claimed has the entities whose answer has come since.
	graceUntil time.Time
	claimed    sync.Map

	mu    sync.Mutex // guards the fields below
	nodes map[history.InstanceID][]peer.NodeID
	// singly counts the next operations that run one by one, because their common answer was refused.
	singly map[history.InstanceID]int
}

func (s *survey) singlyOf(id history.InstanceID) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.singly[id]
}

func (s *survey) setSingly(id history.InstanceID, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if delete(s.singly, id); n > 0 {
		s.singly[id] = n
	}
}

// takeOver waits while a worker has operations of the entity from an earlier leader. The reply has the answer of that
// worker, if it is for the first operations of the request.
func (e *Executor) takeOver(ctx context.Context, s *survey, it *item, req *contract.EntityRequest) (r reply, err error) {
	select {
	case <-s.done:
	case <-ctx.Done():
		return r, ctx.Err()
	}
	s.mu.Lock()
	nodes := s.nodes[req.Key.Instance]
	delete(s.nodes, req.Key.Instance)
	s.mu.Unlock()
	fits := func(n int, digest uint64) bool { return n > 0 && n <= it.Operations && digest == digestOf(req, n) }
	var answer []byte
	if len(nodes) > 0 {
		answer = e.awaitHolders(ctx, nodes, it, e.pool.Grace(), fits)
	} else {
		answer = e.awaitClaim(ctx, s, it, req, fits)
	}
	if answer != nil {
		r.answer, err = decodeAnswer(history.EntityWork, answer)
		return r, err
	}
	return r, ctx.Err()
}

// keepUnrecorded keeps an answer that its leader cannot record yet, for the next run of this leader or a later one.
func (e *Executor) keepUnrecorded(s *survey, it *item, req *contract.EntityRequest, m *durabletask.EntityBatchResult) {
	n := len(m.GetResults())
	h := holding{Operations: n, Digest: digestOf(req, n)}
	e.pool.mu.Lock()
	e.pool.answers.keep(e.cfg.Log, entityOf(it), it.Partition, h, m)
	e.pool.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes[req.Key.Instance] = []peer.NodeID{e.cfg.Self}
}

// surveyOf returns a survey, which it begins if it is new.
func (e *Executor) surveyOf(key surveyKey) *survey {
	if s, ok := e.surveys.Load(key); ok {
		return s.(*survey)
	}
	s := &survey{done: make(chan struct{}), nodes: make(map[history.InstanceID][]peer.NodeID), singly: make(map[history.InstanceID]int)}
	if other, ok := e.surveys.LoadOrStore(key, s); ok {
		return other.(*survey)
	}
	e.waiters.Go(func() {
		defer close(s.done)
		var wg sync.WaitGroup
		wg.Go(func() { s.graceUntil = e.restartGrace(key.Hub) })
		for node := range e.cfg.Processes() {
			wg.Go(func() {
				held := insist(e.cfg.Ctx, e, node, key.Hub, e.cfg.OperationTimeout, 0, methodHeld, e.pool.handleHeld, key)
				s.mu.Lock()
				defer s.mu.Unlock()
				for _, id := range held {
					s.nodes[id] = append(s.nodes[id], node)
				}
			})
		}
		wg.Wait()
	})
	return s
}

func (e *Executor) forgetSurveys(partition uint32, epoch uint64) {
	for key := range e.surveys.Range {
		if k := key.(surveyKey); k.Partition == partition && k.Epoch <= epoch {
			e.surveys.Delete(key)
		}
	}
}

// awaitHolders waits until neither the given nodes nor this one know a worker that has the operations of an item.
// It returns the encoded answer of a run that fits, or nil. grace is as for [insist].
func (e *Executor) awaitHolders(ctx context.Context, nodes []peer.NodeID, it *item, grace time.Duration, fits func(operations int, digest uint64) bool) []byte {
	for nodes = append(nodes, e.cfg.Self); len(nodes) > 0; {
		h := insist(ctx, e, nodes[0], it.Work.Hub, e.cfg.limitOf(it), grace, methodHolder, e.pool.handleHolder, entityOf(it))
		if fits(h.Operations, h.Digest) {
			return h.Answer
		}
		for _, run := range h.Elsewhere {
			if !fits(run.Operations, run.Digest) { // it was recorded before its node could say so
				continue
			}
			if h.Running, grace = true, 0; !slices.Contains(nodes, run.Node) { // it may come back with the answer
				nodes = append(nodes, run.Node)
			}
		}
		if !h.Running {
			nodes = nodes[1:]
		} else if !pauseForHolder(ctx) {
			break
		}
	}
	return nil
}

// insist asks a node, which may be this one, until it answers. The reply is empty if that takes longer than limit, or
// longer than grace if the node seems dead or has no workers of the task hub. It may only be cut off.
func insist[Request, Reply any](ctx context.Context, e *Executor, node peer.NodeID, hub history.TaskHub, limit, grace time.Duration,
	method rpc.Method[Request, Reply], here func(context.Context, peer.NodeID, Request) (Reply, error), req Request) (none Reply) {
	ask := here
	if node != e.cfg.Self {
		ask = func(ctx context.Context, _ peer.NodeID, req Request) (Reply, error) {
			return method.Call(ctx, e.cfg.RPC.Within(callPatience), node, req)
		}
	}
	for began := time.Now(); ; {
		reply, err := ask(ctx, e.cfg.Self, req)
		if err == nil {
			return reply
		}
		gone := !e.directory.AnyAt(node, hub) || e.cfg.Gone != nil && e.cfg.Gone(node)
		if gone && time.Since(began) >= grace || time.Since(began) > limit || !pauseForHolder(ctx) {
			e.cfg.Log.Debug("node did not say which entities its workers hold", "peer", node, "error", err)
			return none
		}
	}
}

func pauseForHolder(ctx context.Context) bool {
	return chans.Sleep(ctx, holderPause)
}

// digestOf identifies a run of the first n operations of a request. Each leader gets the same digest, until a run
// is recorded.
func digestOf(req *contract.EntityRequest, n int) uint64 {
	h := xxhash.New()
	fmt.Fprintln(h, req.Key.Execution, req.NextID, req.Modified.UnixMicro(), xxhash.Sum64(req.State))
	for _, e := range req.Operations[:n] {
		fmt.Fprintln(h, e.Time.UnixMicro(), xxhash.Sum64(history.PayloadOf(e.Body)))
		switch b := e.Body.(type) {
		case *history.EntityOperationSignaled:
			fmt.Fprintln(h, b.Operation)
		case *history.EntityOperationCalled:
			fmt.Fprintln(h, b.Operation, b.Request)
			if c := b.Caller; c != nil {
				fmt.Fprintln(h, c.Execution, c.TaskID)
			}
		}
	}
	return h.Sum64()
}
