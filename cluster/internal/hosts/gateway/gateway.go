package gateway

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// Config is what a gateway needs of its node.
type Config struct {
	Self peer.NodeID
	RPC  *rpc.Endpoint
	Log  *slog.Logger
	// Memory is the budget of the node. The zero value has no limits.
	Memory memory.Budget
	// Dev lets workers stand still for any time.
	Dev bool
	// Own are the names that only nodes may bind.
	Own [history.WorkKinds][]string
	// BoundAs returns work under the name of the function that runs it. Nil: that is its own.
	BoundAs func(history.Work) history.Work
	// Changed is called after a worker has come, gone or changed its offer; see [Gateway.Workers].
	Changed func()
	// Adopt takes the attempts that a worker claims.
	Adopt Adopter
	// Closed reports whether the node takes no work. Then Refuses returns [ErrClosed] for a worker of a task hub.
	Closed  func() bool
	Refuses func(history.TaskHub) error
	// Withdrawn reports whether the workers of a release must get no work. It does not block, and may be nil.
	Withdrawn func(hub history.TaskHub, release string) bool
	// Nodes returns how many nodes there are, and Address that of this one for clients. Neither blocks.
	Nodes   func() int
	Address func() string
	// FormatLevel returns that of the cluster. It does not block.
	FormatLevel func() int
	// StillConnected reports whether the process of a worker with side connections has another one than w. It asks other nodes.
	StillConnected func(ctx context.Context, w *history.Worker) bool
	// Write brings writes to the leader of their partition, and calls done with a verdict for each. It does not block.
	Write func(all []contract.Writes, done func([]contract.WriteVerdict))
	// Ctx ends with the node.
	Ctx context.Context
}

// Gateway has the Go workers of this node. It is safe for concurrent use.
type Gateway struct {
	cfg       Config
	bounds    bounds
	memory    workerconn.Room
	admitting sync.Mutex // held from the first offer of a link until it is listed; it comes before the runner's mutex

	mu        sync.Mutex       // guards the fields below, and what changes in links
	links     map[string]*link // by ID, from their first offer on
	rooms     rooms
	writing   int                          // bytes of streams on their way to leaders
	inGrace   map[*link]context.CancelFunc // links that have ended, with what ends their grace
	byProcess map[string][]*history.Worker // of the cluster, from the last call of SeeWorkers
	lost      map[history.Slot]unseen      // see LastSilence
}

// link is one connection of a worker.
type link struct {
	conn    *workerconn.Conn
	worker  history.Worker           // replaced as a whole, because copies share its slices
	steps   map[*passedCall]struct{} // that it runs
	leases  map[contract.AttemptID]*Lease
	room    linkRoom
	writing int // its share of the gateway's
	// withdrawn makes it look like a worker that stops, while it stays connected and finishes its attempts.
	withdrawn bool
	arrival
	departure
	sideState
	lacking []*Lease // whose attempts wait for room to be sent again, with their inputs
}

var errStopping = fmt.Errorf("%w: the node is stopping; connect to another one", rpc.ErrUnavailable)

// New returns a gateway without workers.
func New(cfg Config) *Gateway {
	return &Gateway{
		cfg: cfg, memory: workerconn.Room{Sending: cfg.Memory.ToWorkers, Receiving: cfg.Memory.FromWorkers},
		links: make(map[string]*link), inGrace: make(map[*link]context.CancelFunc), lost: make(map[history.Slot]unseen),
	}
}

// Connect serves a worker of a task hub until ctx is done or the stream ends, and returns the reason.
func (g *Gateway) Connect(ctx context.Context, hub history.TaskHub, agent string, stream workerconn.Stream) error {
	seat, err := g.bounds.admit(ctx, hub)
	if err != nil {
		return err
	}
	defer seat.leave()
	l := &link{
		conn:   workerconn.New(ctx, stream),
		worker: history.Worker{ID: rand.Text()[:12], Agent: shown(agent), Node: string(g.cfg.Self), Hub: hub, Connected: time.Now()},
	}
	l.conn.Share(&g.memory, func() {
		g.resendInputs(l)
		g.tellRoomAt(l)
	})
	if g.cfg.Dev {
		l.conn.AllowSilence()
	}
	defer context.AfterFunc(g.cfg.Ctx, func() { l.conn.Close(errStopping) })()
	defer g.expectOffer(l)()
	defer g.outlastToken(ctx, l)()
	reason := l.conn.Run(workerconn.Handlers{Notes: map[workerconn.Method]func([]byte) error{
		workerwire.NoteOffer:     seat.offers(func(o workerwire.Offer) error { return g.takeOffer(l, o) }),
		workerwire.NoteClaim:     seat.claims(l.takeClaims),
		workerwire.NoteSide:      func([]byte) error { return g.takeSide(l) },
		workerwire.NoteClaimMore: seat.claims(func(body []byte) error { return g.takeMoreClaims(l, body) }),
		workerwire.NoteBeat:      workerwire.Handle(func(b contract.Heartbeat) error { return g.takeBeat(l, b) }),
		workerwire.NoteEnded:     workerwire.Handle(func(e workerwire.Ended) error { return g.takeResult(l, e) }),
		workerwire.NoteReturned:  workerwire.Handle(func(id contract.AttemptID) error { return g.takeReturn(l, id) }),
		workerwire.NoteInput:     workerwire.Handle(func(in workerwire.Input) error { return g.takeInputNote(l, in) }),
		workerwire.NoteMayWrite:  l.takeMayWrite,
		workerwire.NoteWrite:     workerwire.Handle(func(all []contract.Writes) error { return g.takeWrites(l, all) }),
	}})
	g.remove(l, reason)
	return reason
}

func (g *Gateway) takeOffer(l *link, o workerwire.Offer) error {
	if err := cmp.Or(workerwire.CheckRelease(o.About.Release), g.checkOffer(&o, l.worker.Go), checkLimits(o.About.ActivityLimits), checkSides(&o)); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	w, first := l.worker, l.worker.Go == nil
	w.Name, w.Go, w.Names, w.Limits = shown(o.Name), &o.About, &o.Names, o.Limits
	var welcome workerwire.Welcome
	if first {
		welcome = g.welcome(&w)
		g.admitting.Lock()
		defer g.admitting.Unlock()
		admit := g.admit
		if l.isSide {
			admit = g.admitSide
		}
		if err := admit(l, &w, o); err != nil {
			return err
		}
		defer g.limitVisit(l)
		l.conn.BoundReading()
	}
	g.mu.Lock()
	var err error
	if first { // under mu, so that no work overtakes it
		err = workerwire.Send(l.conn, workerwire.NoteWelcome, welcome)
		g.openRoom(l)
		l.cancelRefused()
	}
	if l.offered = time.Now(); !l.isSide {
		l.refillRates(l.offered)
	}
	l.worker, g.links[w.ID] = w, l
	g.noteWithdrawn(l)
	l.tellIfDone()
	if g.lend(l); first && !l.isSide {
		g.retireSides(l)
	}
	var waiters []func()
	if !first { // it may have got slots
		waiters = g.roomAt(l)
	}
	g.mu.Unlock()
	callAll(waiters)
	if first && !l.isSide {
		g.cfg.Log.Info("worker connected", "worker", w.Name, "taskhub", string(w.Hub), "agent", w.Agent)
	}
	if first || !l.isSide {
		g.cfg.Changed()
	}
	return err
}

func (g *Gateway) welcome(w *history.Worker) workerwire.Welcome {
	welcome := workerwire.Welcome{Node: w.Node, Dev: g.cfg.Dev, Promises: true}
	if !g.cfg.Dev {
		welcome.Sides, welcome.ID, welcome.Address = true, w.ID, g.cfg.Address()
	}
	return welcome
}

// FollowWithdrawals is called after [Config].Withdrawn has changed.
func (g *Gateway) FollowWithdrawals() {
	g.mu.Lock()
	for _, l := range g.links {
		g.noteWithdrawn(l)
	}
	g.mu.Unlock()
	g.cfg.Changed()
}

// noteWithdrawn is called with mu held.
func (g *Gateway) noteWithdrawn(l *link) {
	l.withdrawn = g.cfg.Withdrawn != nil && g.cfg.Withdrawn(l.worker.Hub, l.worker.Go.ShortProgram())
}

// shown makes a text of a worker fit for logs and lists.
func shown(text string) string { return history.Shorten(strings.ToValidUTF8(text, "?"), 128) }

func (g *Gateway) remove(l *link, reason error) {
	g.mu.Lock()
	w := l.worker
	delete(g.links, w.ID)
	if len(l.leases) > 0 { // in the same step, so that [Gateway.Awaits] never misses the leases
		wait := g.beginGrace(l, reason)
		defer func() { go wait() }()
	}
	g.closeRoom(l)
	for _, le := range l.leases { // the worker sends them again, and must not wait for itself
		le.countResult(0)
		le.holdTask(nil)
	}
	g.mu.Unlock()
	if w.Go != nil {
		g.cfg.Changed()
	}
	if w.Go != nil && !l.isSide {
		g.cfg.Log.Info("worker disconnected", "worker", w.Name, "taskhub", string(w.Hub), "reason", reason)
	}
}

// Workers returns the workers whose main connection leads to this node, the oldest first.
func (g *Gateway) Workers() (all []history.Worker) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range g.links {
		if !l.isSide {
			all = append(all, l.describe())
		}
	}
	slices.SortFunc(all, func(a, b history.Worker) int {
		return cmp.Or(a.Connected.Compare(b.Connected), cmp.Compare(a.ID, b.ID))
	})
	return all
}
