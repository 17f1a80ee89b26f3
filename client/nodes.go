package client

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

const (
	// routesAge is the highest age at which routes are refreshed.
	routesAge = 10 * time.Second
	// newRoutesAge is that age after routes have changed, because leaders often move one after the other. It doubles
	// while they stay.
	newRoutesAge = 500 * time.Millisecond
	// routesTimeout limits a request for routes.
	routesTimeout = 2 * time.Second
	// maxLearned limits how many addresses are kept besides those from the caller.
	maxLearned = 256
)

// nodes holds the connections to the nodes, and which node leads which slot. The leaders are
// only hints for speed: any node accepts any request.
type nodes struct {
	dial []grpc.DialOption
	// given are the addresses from the caller. They are never dropped.
	given []string
	// streams is set if small calls may share a stream, which then shows the token.
	streams bool
	token   *token

	// ctx ends with close, and with it every refresh and stream.
	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup

	// knowTopLevel is set once all nodes are known to understand [Filter].TopLevel.
	knowTopLevel atomic.Bool

	mu         sync.Mutex // guards the fields below
	closed     bool
	conns      map[string]*grpc.ClientConn
	learned    []string
	leaders    map[history.Slot]string
	asked      time.Time     // when the routes were requested last
	maxAge     time.Duration // of the routes
	stale      bool          // a call failed since they were requested
	refreshing bool
	turn       int // spreads first attempts over the nodes
}

func newNodes(addresses []string, dial []grpc.DialOption, c config) *nodes {
	n := &nodes{
		dial: dial, given: slices.Compact(slices.Clone(addresses)), conns: map[string]*grpc.ClientConn{},
		streams: !c.unary && c.tokenFrom == nil, token: c.token, maxAge: routesAge,
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n
}

func (n *nodes) close() error {
	n.cancel()
	n.mu.Lock()
	n.closed = true
	conns := n.conns
	n.conns = map[string]*grpc.ClientConn{}
	n.mu.Unlock()
	n.work.Wait()
	var errs []error
	for _, conn := range conns {
		errs = append(errs, conn.Close())
	}
	return errors.Join(errs...)
}

// candidates returns the nodes to try for a slot, best first: the leader if it is known,
// then all others.
func (n *nodes) candidates(slot history.Slot) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.refreshLocked()
	all := n.addressesLocked()
	n.turn++
	at := n.turn % len(all)
	order := append(append(make([]string, 0, len(all)+1), all[at:]...), all[:at]...)
	if leader, ok := n.leaders[slot]; ok {
		order = slices.DeleteFunc(order, func(a string) bool { return a == leader })
		order = slices.Insert(order, 0, leader)
	}
	return order
}

func (n *nodes) addressesLocked() []string {
	all := slices.Clone(n.given)
	for _, a := range n.learned {
		if !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// conn returns the connection to an address, and creates it if necessary.
func (n *nodes) conn(address string) (*grpc.ClientConn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.connLocked(address)
}

func (n *nodes) connLocked(address string) (*grpc.ClientConn, error) {
	if n.closed {
		return nil, ErrClosed
	}
	if conn, ok := n.conns[address]; ok {
		return conn, nil
	}
	dial := n.dial
	if n.streams {
		dial = append(slices.Clip(dial), grpc.WithUnaryInterceptor((&streamer{nodes: n}).intercept))
	}
	conn, err := grpc.NewClient("passthrough:///"+address, dial...)
	if err != nil {
		return nil, err
	}
	n.conns[address] = conn
	return conn, nil
}

// background runs f in a goroutine that close waits for. After close it does nothing.
func (n *nodes) background(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.closed {
		n.work.Go(f)
	}
}

// failed is called when a node could not answer for a slot. It drops the route and requests
// new ones.
func (n *nodes) failed(address string, slot history.Slot) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.leaders[slot] == address {
		delete(n.leaders, slot)
	}
	n.stale = true
	n.refreshLocked()
}

// refreshLocked requests new routes in the background, if they are old or a call has
// failed.
func (n *nodes) refreshLocked() {
	age := time.Since(n.asked)
	if n.closed || n.refreshing || age < n.maxAge && !(n.stale && age > routesAge/100) {
		return
	}
	n.refreshing, n.stale, n.asked = true, false, time.Now()
	addresses := n.addressesLocked()
	n.work.Add(1)
	go func() {
		defer n.work.Done()
		for _, address := range addresses {
			routes, err := n.ask(address)
			if err == nil {
				n.learn(routes)
				return
			}
		}
		n.mu.Lock()
		n.refreshing = false
		n.mu.Unlock()
	}()
}

func (n *nodes) ask(address string) (*reprisev1.GetRoutesResponse, error) {
	conn, err := n.conn(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(n.ctx, routesTimeout)
	defer cancel()
	return reprisev1.NewRepriseServiceClient(conn).GetRoutes(ctx, &reprisev1.GetRoutesRequest{})
}

// learn stores the routes from a node, and closes connections to nodes that are gone.
func (n *nodes) learn(m *reprisev1.GetRoutesResponse) {
	leaders := map[history.Slot]string{}
	for _, r := range m.GetRoutes() {
		for _, s := range r.GetSlots() {
			for slot := s.GetFirst(); slot <= s.GetLast() && slot < history.Slots; slot++ {
				leaders[history.Slot(slot)] = r.GetApiAddress()
			}
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.refreshing = false
	if n.closed {
		return
	}
	if maps.Equal(n.leaders, leaders) {
		n.maxAge = min(2*n.maxAge, routesAge)
	} else {
		n.maxAge = newRoutesAge
	}
	n.leaders = leaders
	n.learned = m.GetAddresses()
	if len(n.learned) > maxLearned {
		n.learned = n.learned[:maxLearned]
	}
	known := n.addressesLocked()
	for address, conn := range n.conns {
		if !slices.Contains(known, address) {
			delete(n.conns, address)
			_ = conn.Close() // its errors do not matter any more
		}
	}
}
