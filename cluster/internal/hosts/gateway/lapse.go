package gateway

import (
	"cmp"
	"context"
	"time"

	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// While an issuer is down, tokens expire, and workers get no new ones. Such a worker keeps its stream for the work that
// it has, and gets nothing else. With a new token it goes on as before.

const (
	// longestLapse is how long a worker may finish its work after its token has expired.
	longestLapse = 15 * time.Minute
	lapsePoll    = 250 * time.Millisecond
)

// outlastToken keeps a link open for its work when the token of its stream expires. Call stop when the link has ended.
func (g *Gateway) outlastToken(stream context.Context, l *link) (stop func()) {
	stream, end := context.WithCancel(stream)
	valid, _ := access.Outlast(stream) // it ends with stream
	done := make(chan struct{})
	context.AfterFunc(valid, func() {
		defer close(done)
		for ; stream.Err() == nil; <-valid.Done() {
			expiry := context.Cause(valid)
			valid, _ = access.Outlast(stream) // before the renewal, so that the end of that token is not missed
			if !g.awaitRenewal(stream, l) {
				l.conn.Close(cmp.Or(context.Cause(stream), expiry))
				return
			}
		}
	})
	return func() { end(); <-done }
}

// awaitRenewal gives a worker no work until it has a new token. It gives up when the end of the stream would lose no work.
func (g *Gateway) awaitRenewal(stream context.Context, l *link) (renewed bool) {
	ctx, cancel := context.WithTimeout(stream, longestLapse)
	defer cancel()
	for access.Lapsed(stream) {
		if busy := g.setLapsed(l, true); !busy || !chans.Sleep(ctx, lapsePoll) {
			return false
		}
	}
	g.setLapsed(l, false)
	g.tellRoomAt(l)
	return true
}

func (g *Gateway) setLapsed(l *link, lapsed bool) (busy bool) {
	g.mu.Lock()
	w, changed := l.worker, l.lapsed != lapsed
	hasSides := !l.isSide && w.Go != nil && len(w.Go.Sides) > 0 // they need the main connection; an idle one ends by itself
	l.lapsed, busy = lapsed, len(l.steps)+len(l.leases) > 0 || hasSides
	g.mu.Unlock()
	if changed {
		if lapsed && busy {
			g.cfg.Log.Info("the token of a worker has expired; it gets no new work until it has a new one", "worker", w.Name, "taskhub", string(w.Hub))
		}
		g.cfg.Changed()
	}
	return busy
}

// needsToken reports whether a call may bring a worker work or users' data.
func needsToken(method workerconn.Method) bool {
	return method != steps.MethodPing && method != steps.MethodForget
}
