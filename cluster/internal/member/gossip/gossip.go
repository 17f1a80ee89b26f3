package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/layout"
)

// Config says where to listen.
type Config struct {
	// Name is the node's name.
	Name string
	// Addr is the address to listen at (TCP and UDP).
	Addr string
	// Advertise is where other nodes reach this one (host:port). The host may be a name. Port 0 is that
	// of Addr. Empty: Addr.
	Advertise string
	// LookupHost resolves names; nil: [net.DefaultResolver].
	LookupHost func(ctx context.Context, host string) ([]string, error)
	// Keys encrypt the traffic: the first one encrypts, and all decrypt. Without keys, it is not
	// encrypted.
	Keys   [][]byte
	Logger *slog.Logger
	// Banned reports whether another node of this name is ignored. It does not block. Nil: none is.
	Banned func(name string) bool
}

// Gossip is a node's view of the members. It is safe for concurrent use.
type Gossip struct {
	cfg     Config
	log     *slog.Logger
	bound   netip.AddrPort // where the node listens
	host    string         // what it advertises
	port    int
	keyring *memberlist.Keyring // nil: no encryption
	changed func()
	update  chan struct{}
	ctx     context.Context
	cancel  context.CancelFunc
	wg      sync.WaitGroup

	moving    sync.Mutex               // guards the fields below, and is held while a list begins or ends; lock it before mu
	transport *memberlist.NetTransport // nil: the sockets are closed
	events    *listEvents              // of the list
	ip        netip.Addr               // that the list advertises
	doubts    int                      // answers of DNS in a row that ask for another one
	left      bool                     // no list begins any more

	mu    sync.Mutex             // guards the fields below
	list  *memberlist.Memberlist // nil while the advertised name has not resolved
	self  Member
	seeds []string // addresses that a person has configured
	// expected are the nodes of the cluster, as far as known.
	expected   []layout.Node
	failures   map[string]string   // why an address did not answer
	silent     map[string][]string // the IP addresses of an address that did not answer
	unresolved map[configuredName]error
	// alive are the members by name, including this node. They are copied from events,
	// because memberlist changes its own nodes while others read them.
	alive map[string]Member
}

var (
	_ memberlist.Delegate         = (*Gossip)(nil)
	_ memberlist.EventDelegate    = (*Gossip)(nil)
	_ memberlist.MergeDelegate    = (*Gossip)(nil)
	_ memberlist.AliveDelegate    = (*Gossip)(nil)
	_ memberlist.ConflictDelegate = (*Gossip)(nil)
)

// The pace of joining.
const (
	firstJoinPatience = time.Second
	joinPause         = 300 * time.Millisecond // while no other node is there
	rejoinPause       = 5 * time.Second        // while a node is missing
	leavePatience     = time.Second
	updatePatience    = time.Second
	updatePause       = 200 * time.Millisecond // after an update that was not sent
	maxMetaBytes      = memberlist.MetaMaxSize
)

// Listen opens the sockets. [Gossip.Start] begins to use them. An error wraps
// [syscall.EADDRINUSE] if another program uses the address.
func Listen(cfg Config) (*Gossip, error) {
	addr, err := net.ResolveTCPAddr("tcp", cfg.Addr)
	if err != nil {
		return nil, err
	}
	ip := cmp.Or(addr.AddrPort().Addr().Unmap().WithZone(""), netip.IPv4Unspecified())
	g := newGossip(cfg)
	if len(cfg.Keys) > 0 {
		if g.keyring, err = memberlist.NewKeyring(cfg.Keys, cfg.Keys[0]); err != nil {
			return nil, err
		}
	}
	if g.transport, err = g.listen(netip.AddrPortFrom(ip, uint16(addr.Port))); err != nil {
		g.cancel()
		return nil, err
	}
	g.bound = netip.AddrPortFrom(ip, uint16(g.transport.GetAutoBindPort()))
	if g.host, g.port, err = g.toAdvertise(); err != nil {
		return nil, errors.Join(err, g.Close())
	}
	return g, nil
}

// toAdvertise returns the host and the port that the configuration means.
func (g *Gossip) toAdvertise() (string, int, error) {
	if g.cfg.Advertise == "" {
		ip, port, err := g.transport.FinalAdvertiseAddr("", int(g.bound.Port()))
		return ip.String(), port, err
	}
	host, text, err := net.SplitHostPort(g.cfg.Advertise)
	if err != nil {
		return "", 0, err
	}
	port, err := strconv.ParseUint(text, 10, 16)
	return host, cmp.Or(int(port), int(g.bound.Port())), err
}

func newGossip(cfg Config) *Gossip {
	g := &Gossip{cfg: cfg, log: cfg.Logger, update: make(chan struct{}, 1), failures: make(map[string]string), alive: make(map[string]Member)}
	g.unresolved, g.silent = make(map[configuredName]error), make(map[string][]string)
	if cfg.LookupHost == nil {
		g.cfg.LookupHost = net.DefaultResolver.LookupHost
	}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	return g
}

// Advertised returns the IP address, or the configured name, and the port that other nodes see.
func (g *Gossip) Advertised() (ip string, port int, err error) { return g.host, g.port, nil }

// Start makes this node known as self and begins to watch the others. It calls changed after
// the members, or what they say of themselves, have changed. It contacts the seeds and the
// expected nodes until all are there. Error: ErrOtherCluster if a seed belongs to another
// cluster, and no other node is there.
func (g *Gossip) Start(ctx context.Context, self Member, seeds []string, changed func()) error {
	if err := checkSize(self); err != nil {
		return err
	}
	g.mu.Lock()
	g.self, g.changed, g.seeds = self, changed, seeds
	g.mu.Unlock()
	if _, err := g.gossipAt(ctx, g.host); err != nil {
		return err
	}
	if err := g.firstJoin(ctx); err != nil {
		return err
	}
	g.wg.Go(g.keepJoined)
	g.wg.Go(func() { g.keepUpdated(g.tellUpdate) })
	if net.ParseIP(g.host) == nil {
		g.wg.Go(func() { g.followOwnName(g.host) })
	}
	g.changed()
	return nil
}

// keepUpdated sends changes of this node to the others, and repeats them until they were
// sent. memberlist loses a change for good if it refutes a suspicion against this node at
// the same moment: the refutation is newer, but has the old data.
func (g *Gossip) keepUpdated(tell func(patience time.Duration) error) {
	for {
		select {
		case <-g.update:
		case <-g.ctx.Done():
			return
		}
		err := tell(updatePatience)
		if err == nil {
			continue
		}
		g.log.Debug("change of this node not sent yet", "error", err)
		select {
		case <-time.After(updatePause):
			g.wakeUpdate()
		case <-g.ctx.Done():
			return
		}
	}
}

// wakeUpdate makes keepUpdated send what this node says of itself now.
func (g *Gossip) wakeUpdate() {
	chans.Signal(g.update)
}

// Members returns the members that are alive, including this node.
func (g *Gossip) Members() []Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	var members []Member
	for name, m := range g.alive {
		if name == g.cfg.Name {
			m = g.self
		}
		if !g.banned(name) {
			members = append(members, m)
		}
	}
	return members
}

// Update changes what this node says of itself.
func (g *Gossip) Update(self Member) {
	g.mu.Lock()
	same := g.self == self
	g.self = self
	g.mu.Unlock()
	if same {
		return
	}
	g.wakeUpdate()
}

// Leave tells the others that this node stops, so that they do not have to suspect it first.
func (g *Gossip) Leave(ctx context.Context) error {
	patience := leavePatience
	if deadline, ok := ctx.Deadline(); ok {
		patience = max(min(patience, time.Until(deadline)), time.Millisecond)
	}
	g.moving.Lock()
	defer g.moving.Unlock()
	g.left = true
	list := g.current()
	if list == nil {
		return nil
	}
	if err := list.Leave(patience); err != nil {
		return fmt.Errorf("leave: %w", err)
	}
	return nil
}

// Close ends everything that Listen and Start have started.
func (g *Gossip) Close() error {
	g.cancel()
	g.moving.Lock()
	g.left = true
	err := g.endList()
	g.moving.Unlock()
	g.wg.Wait()
	return err
}
