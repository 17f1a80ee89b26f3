package gateway

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// A node that stops or is drained sends its workers away, with the attempts that they run. It takes one back only if
// that has attempts, because it may reach no other node. Such a worker gets no activities, and is soon sent away again.

const (
	// visitTime is how long a worker stays at a node that takes no work.
	visitTime = 5 * time.Second
	// stepsTimeout is how long a worker that is sent away may take for its steps, and flushTimeout to confirm that it
	// has all its attempts.
	stepsTimeout = time.Second
	flushTimeout = time.Second
	stepsPoll    = 5 * time.Millisecond
)

// departure is what the end of a link waits for. The gateway's mu guards it.
type departure struct {
	calls    int  // that wait for their answer
	leaving  bool // it is being sent away
	moving   bool // by [Gateway.Move]; then it gets no attempts, although the node takes them
	lapsed   bool // its token has expired
	toldDone bool
}

// ErrClosed ends the stream of a worker whose node takes no work.
var ErrClosed = fmt.Errorf("%w: the node is stopping or drained; connect to another one", rpc.ErrUnavailable)

// SendAway ends the streams of all workers, if the node takes no work. It does not wait for their activities.
// Call it after the node has begun to refuse attempts.
func (g *Gateway) SendAway(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range g.links {
		wg.Go(func() { g.sendAway(ctx, l) })
	}
}

func (g *Gateway) sendAway(ctx context.Context, l *link) {
	g.mu.Lock()
	hub, leaves := l.worker.Hub, g.links[l.worker.ID] == l && g.cfg.Closed()
	l.leaving = l.leaving || leaves
	g.mu.Unlock()
	if !leaves {
		return
	}
	_ = g.settle(ctx, l)   // a worker that does not answer must leave all the same
	_ = g.cfg.Refuses(hub) // for what it notes; the drain may have been undone by now
	l.conn.Close(ErrClosed)
}

// settle waits a while for the steps of a worker that is leaving, and then until it has all its attempts.
func (g *Gateway) settle(ctx context.Context, l *link) error {
	for began := time.Now(); (g.isCalled(l) || g.owesInputs(l)) && ctx.Err() == nil && time.Since(began) < stepsTimeout; {
		time.Sleep(stepsPoll) // as in the other waits of a stop
	}
	// An attempt that is still on its way would be lost, and so fail if it runs at most once.
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	_, err := l.conn.Call(ctx, workerwire.CallFlush, nil)
	return err
}

// limitVisit sends a new worker away after a while, if the node takes no work. Call it after the link is listed.
func (g *Gateway) limitVisit(l *link) {
	if g.cfg.Closed() {
		time.AfterFunc(visitTime, func() { g.sendAway(g.cfg.Ctx, l) })
	}
}

func (g *Gateway) isCalled(l *link) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return l.calls > 0
}

// beginCall returns the link for a call, or nil. Call endStep and endCall afterwards.
func (g *Gateway) beginCall(call *passedCall) *link {
	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.links[call.Worker]
	if l == nil || l.lapsed && needsToken(call.Method) || l.leaving && steps.IsStep(string(call.Method)) { // other calls belong to steps that have begun
		return nil
	}
	l.calls++
	l.beginStep(call)
	return l
}

// endCall notes that a call to a worker has ended.
func (g *Gateway) endCall(l *link) {
	g.mu.Lock()
	defer g.mu.Unlock()
	l.calls--
	l.tellIfDone()
}

// tellIfDone tells a worker that is stopping when nothing more is expected of it. Call with mu held.
func (l *link) tellIfDone() {
	l.toldDone = l.toldDone && l.worker.Go.Stopping // a worker may have only paused
	if !l.worker.Go.Stopping || l.toldDone || l.calls > 0 || l.room.attempts > 0 {
		return
	}
	l.toldDone = true
	l.tell(workerwire.NoteDone, nil)
}
