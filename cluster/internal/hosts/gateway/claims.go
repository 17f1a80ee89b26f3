package gateway

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// An attempt belongs to the process of its worker. A new connection claims it, and gets a lease of its own before any
// node hears of that connection. The lease of the old connection stays until then, or for a grace. It ends as
// unclaimed, which makes the leader's node search for the new one.

// maxClaimIDBytes bounds the IDs of the instance and the execution in a claim.
const maxClaimIDBytes = 4096

var errSuperseded = fmt.Errorf("%w: the worker has a newer connection", rpc.ErrUnavailable)

// Adopter takes over the attempts that a worker claims. It calls lease for each one that it takes. Neither blocks.
// It returns false if the node has stopped.
type Adopter func(w *history.Worker, tasks []contract.ActivityTask, lease Leaser) bool

// Leaser returns the lease for a claimed task, and when its attempt began; nil if the worker has claimed it twice.
type Leaser func(task int, hooks Hooks) (*Lease, time.Time)

// arrival is what a link has between its claims and its welcome. Only the handlers of its notes use it.
type arrival struct {
	claims  []workerwire.Claim
	refused []contract.AttemptID
}

// takeClaims keeps the claims of a worker until its offer comes.
func (l *link) takeClaims(body []byte) error {
	if l.worker.Go != nil || l.claims != nil {
		return fmt.Errorf("%w: a worker claims its attempts once, before its offer", api.ErrInvalid)
	}
	var err error
	l.claims, err = l.decodeClaims(body)
	return err
}

// takeMoreClaims gives a main connection the attempts of a side connection that has ended.
func (g *Gateway) takeMoreClaims(l *link, body []byte) error {
	if l.worker.Go == nil || l.isSide || len(l.worker.Go.Sides) == 0 {
		return fmt.Errorf("%w: a worker claims more attempts only on its main connection, and for a side connection", api.ErrInvalid)
	}
	claims, err := l.decodeClaims(body)
	if err != nil {
		return err
	}
	if err := g.adopt(l, new(l.worker), claims); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	l.cancelRefused()
	return nil
}

func (l *link) decodeClaims(body []byte) ([]workerwire.Claim, error) {
	all, err := workerwire.DecodeClaims(body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	for _, c := range all {
		if id := c.Attempt; id.Hub != l.worker.Hub {
			return nil, fmt.Errorf("%w: a worker of task hub %q claims an attempt of task hub %.64q", api.ErrInvalid, l.worker.Hub, id.Hub)
		} else if len(id.Instance)+len(id.Execution) > maxClaimIDBytes {
			return nil, fmt.Errorf("%w: the IDs in a claim are longer than %d bytes", api.ErrInvalid, maxClaimIDBytes)
		}
	}
	return all, nil
}

// admit decides on a new connection, and gives it the leases that it claims. Call with admitting held.
func (g *Gateway) admit(l *link, w *history.Worker, o workerwire.Offer) error {
	claims := l.claims
	l.claims = nil
	g.mu.Lock()
	outdated := false
	for _, other := range g.links {
		outdated = outdated || !other.isSide && supersedes(&other.worker, w)
	}
	g.mu.Unlock()
	if outdated {
		return errSuperseded
	}
	if len(claims) == 0 {
		if err := g.cfg.Refuses(w.Hub); err != nil {
			return err
		}
	}
	g.mu.Lock() // the timer of expectOffer reads the worker
	l.worker, l.room = *w, newLinkRoom(o)
	g.mu.Unlock()
	return g.adopt(l, w, claims)
}

// adopt gives a connection the leases that it claims, and notes the others as refused.
func (g *Gateway) adopt(l *link, w *history.Worker, claims []workerwire.Claim) error {
	var tasks []contract.ActivityTask
	var ages []time.Duration
	for _, c := range claims {
		if w.BindsInGo(history.ActivityWork, c.Activity) || w.BindsInGo(history.ActivityWork, reprise.OtherActivities) {
			task := contract.ActivityTask{Attempt: c.Attempt, Name: c.Activity, Number: c.Number, Timeout: c.Timeout, ForWorker: true, ForGoWorker: true}
			if c.HeartbeatTimeout > 0 {
				task.Options = &history.TaskOptions{HeartbeatTimeout: c.HeartbeatTimeout}
			}
			tasks, ages = append(tasks, task), append(ages, max(c.Age, 0))
		}
	}
	alive := g.cfg.Adopt(w, tasks, func(i int, hooks Hooks) (*Lease, time.Time) {
		g.mu.Lock()
		defer g.mu.Unlock()
		if l.leases[tasks[i].Attempt] != nil {
			return nil, time.Time{}
		}
		le := g.lease(l, &tasks[i], hooks)
		le.began = le.began.Add(-ages[i])
		return le, le.began
	})
	if !alive {
		return ErrClosed
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range claims {
		if l.leases[c.Attempt] == nil {
			l.refused = append(l.refused, c.Attempt)
		}
	}
	return nil
}

// cancelRefused cancels the attempts whose claims were refused. Call with mu held, after the welcome.
func (l *link) cancelRefused() {
	for _, id := range l.refused {
		l.tell(workerwire.NoteCancel, workerwire.Cancel{Attempt: id, Reason: "the cluster does not know this attempt"})
	}
	l.refused = nil
}

// supersedes reports whether a is a later offer of the same process, which no longer has the connection b.
func supersedes(a, b *history.Worker) bool {
	return isSameProcess(a, b) && a.ID != b.ID && a.Go.Revision > b.Go.Revision && !lists(a, b.ID)
}

// SeeWorkers takes the Go workers of the cluster. It ends the connections and graces of those that have a newer
// connection. A stream may be dead for long before this side notices.
func (g *Gateway) SeeWorkers(all []history.Worker) {
	byProcess := make(map[string][]*history.Worker)
	for i := range all {
		byProcess[all[i].Go.Process] = append(byProcess[all[i].Go.Process], &all[i])
	}
	var waiters []func()
	defer func() { callAll(waiters) }()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.byProcess = byProcess
	for i := range all {
		waiters = append(waiters, g.noteListed(&all[i])...)
	}
	for _, l := range g.links {
		if g.isSuperseded(l.identity()) {
			l.conn.Close(errSuperseded)
		}
	}
	g.forgetUnseen()
	for l, endGrace := range g.inGrace {
		if g.isSuperseded(l.identity()) {
			endGrace()
		}
	}
}

// isSuperseded reports whether the directory has an offer that supersedes a connection. Call with mu held.
func (g *Gateway) isSuperseded(identity *history.Worker) bool {
	return slices.ContainsFunc(g.byProcess[identity.Go.Process], func(w *history.Worker) bool { return supersedes(w, identity) })
}

// beginGrace keeps the leases of a link that has ended, until its worker has claimed them or has had the time to.
// It returns the function that waits for that, and then ends them. Call with mu held.
func (g *Gateway) beginGrace(l *link, reason error) (wait func()) {
	byNode := g.cfg.Closed() || errors.Is(reason, rpc.ErrUnavailable) || errors.Is(reason, access.ErrRevoked)
	closed := !byNode && !errors.Is(reason, workerconn.ErrSilent)
	ctx, end := context.WithCancel(g.cfg.Ctx)
	if g.inGrace[l] = end; errors.Is(reason, errSuperseded) || g.isSuperseded(l.identity()) {
		end()
	}
	return func() {
		defer end()
		expired := g.awaitGrace(ctx, &l.worker, closed)
		g.mu.Lock()
		if delete(g.inGrace, l); expired {
			g.noteUnseen(l)
		}
		g.mu.Unlock()
		g.loseLeases(l, expired && !byNode && !l.worker.Go.PlansToStop())
	}
}

// awaitGrace reports whether a grace has passed before ctx is done. After a stream was closed, the worker is probably
// dead, unless it has another connection.
func (g *Gateway) awaitGrace(ctx context.Context, w *history.Worker, closed bool) (expired bool) {
	grace, cancel := context.WithTimeout(ctx, workerwire.ClaimGrace)
	defer cancel()
	if !closed {
		<-grace.Done()
	}
	for chans.Sleep(grace, workerwire.ReconnectGrace) && len(w.Go.Sides) > 0 && g.cfg.StillConnected(grace, w) {
	}
	return ctx.Err() == nil
}

// Awaits reports whether the process of a worker may have attempts of which only this node knows.
func (g *Gateway) Awaits(hub history.TaskHub, process string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	has := func(l *link) bool { return len(l.leases) > 0 && l.worker.Hub == hub && l.worker.Go.Process == process }
	for l := range g.inGrace {
		if has(l) {
			return true
		}
	}
	for _, l := range g.links {
		if has(l) {
			return true
		}
	}
	return false
}
