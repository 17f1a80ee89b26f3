package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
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
	// learnedBackoff is the longest pause between attempts to connect to a learned address. No call waits for
	// them, and many such addresses never work.
	learnedBackoff = 10 * time.Second
)

// nodes holds the links to the nodes, and which node leads which slot. The leaders are
// only hints for speed: any node accepts any request.
//
// The addresses from the caller say which cluster is meant. A learned address gets calls only on a
// connection that has proved to lead to that cluster, and no call waits for such a connection.
type nodes struct {
	dial     []grpc.DialOption
	security security
	// given are the addresses from the caller. They are never dropped.
	given     []string
	givenOnly bool
	// streams is set if small calls may share a stream, which then shows the token.
	streams bool
	token   *token

	// ctx ends with close, and with it every refresh and stream.
	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup

	// lastSent is the newest result of [Client.firstSent] for a message ID, in nanoseconds.
	lastSent atomic.Int64
	// stale is set if a call failed or a connection was replaced since the routes were requested.
	stale     atomic.Bool
	throttles retryThrottles

	mu         sync.Mutex // guards the fields below
	closed     bool
	links      []*link  // first those of the given addresses; replaced, never changed
	cluster    string   // the ID that came with the routes
	addresses  []string // that it has named for its nodes
	leaders    map[history.Slot]string
	partitions map[history.Slot]uint32
	asked      time.Time     // when the routes were requested last
	maxAge     time.Duration // of the routes
	refreshing bool
	turn       int // spreads first attempts over the nodes
}

func newNodes(addresses []string, dial []grpc.DialOption, s security, c config) *nodes {
	n := &nodes{
		dial: dial, security: s, given: slices.Compact(slices.Clone(addresses)), givenOnly: c.givenOnly,
		streams: !c.unary && c.tokenFrom == nil, token: c.token, maxAge: routesAge,
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n
}

func (n *nodes) close() error {
	n.cancel()
	n.mu.Lock()
	n.closed = true
	links := n.links
	n.links = nil
	n.mu.Unlock()
	n.work.Wait()
	var errs []error
	for _, l := range links {
		errs = append(errs, l.conn.Close())
	}
	return errors.Join(errs...)
}

// candidates returns the links to try for a slot, best first: of those that work, the leader and
// then the others; then the other given addresses. There is at least one.
func (n *nodes) candidates(slot history.Slot) ([]*link, error) {
	n.mu.Lock()
	if err := n.openLocked(); err != nil {
		n.mu.Unlock()
		return nil, err
	}
	n.refreshLocked()
	n.turn++
	links, turn, leader := n.links, n.turn, n.leaders[slot]
	n.mu.Unlock()

	working, others := sortLinks(links)
	rotate(working, turn)
	rotate(others, turn)
	if at := slices.IndexFunc(working, func(l *link) bool { return l.address == leader }); at > 0 {
		working[0], working[at] = working[at], working[0]
	}
	return append(working, others...), nil
}

// sortLinks returns the links that work, and the others that may get calls.
func sortLinks(links []*link) (working, others []*link) {
	working = make([]*link, 0, len(links))
	for _, l := range links {
		switch ready := l.ready(); {
		case ready && !l.suspect.Load():
			working = append(working, l)
		case ready || !l.learned():
			others = append(others, l)
		}
	}
	return working, others
}

// rotate moves the first links to the end.
func rotate(links []*link, by int) {
	if len(links) > 1 {
		slices.Reverse(links[:by%len(links)])
		slices.Reverse(links[by%len(links):])
		slices.Reverse(links)
	}
}

// openLocked creates the links to the given addresses, if that has not been done.
func (n *nodes) openLocked() error {
	if n.closed {
		return ErrClosed
	}
	for len(n.links) < len(n.given) {
		l, err := n.newLink(n.given[len(n.links)], "")
		if err != nil {
			return err
		}
		n.links = append(n.links, l)
	}
	return nil
}

// newLink returns a link that has not connected yet. cluster is empty for a given address.
func (n *nodes) newLink(address, cluster string) (_ *link, err error) {
	l := &link{address: address, cluster: cluster, created: time.Now()}
	var dial []grpc.DialOption
	if l.learned() {
		dial = n.learnedOptions(l)
	} else {
		// The address may lead to another cluster after each new connection, such as a restored one.
		transport := linkTransport{n.security.forGiven(), l, func() { n.stale.Store(true) }}
		dial = append([]grpc.DialOption{grpc.WithTransportCredentials(transport)}, n.dial...)
	}
	if n.streams {
		dial = append(dial, grpc.WithChainUnaryInterceptor((&streamer{nodes: n, link: l}).intercept))
	}
	if l.conn, err = grpc.NewClient("passthrough:///"+address, dial...); err != nil {
		return nil, fmt.Errorf("address %q: %w", address, err)
	}
	return l, nil
}

// learnedOptions returns the options for the link to a learned address. Those of the caller cannot replace
// the proof.
func (n *nodes) learnedOptions(l *link) []grpc.DialOption {
	var hosts []string
	for _, address := range append([]string{l.address}, n.given...) {
		if host, _, err := net.SplitHostPort(address); err == nil {
			hosts = append(hosts, host)
		}
	}
	dial := append(slices.Clone(n.dial),
		grpc.WithTransportCredentials(linkTransport{n.security.forLearned(hosts), l, func() {}}),
		connectParams(learnedBackoff),
		keepaliveParams(true), // so that the next call need not find out that the node has vanished
	)
	if !slices.ContainsFunc(n.given, behindEnvironmentProxy) {
		dial = append(dial, grpc.WithNoProxy()) // NO_PROXY has the names of the nodes, but rarely their IP addresses
	}
	return dial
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
	n.stale.Store(true)
	n.refreshLocked()
}

// refreshLocked requests new routes in the background, if they are old or stale.
func (n *nodes) refreshLocked() {
	age := time.Since(n.asked)
	if n.closed || n.refreshing || age < n.maxAge && !(n.stale.Load() && age > routesAge/100) {
		return
	}
	n.refreshing, n.asked = true, time.Now()
	n.stale.Store(false)
	links := n.links
	n.work.Go(func() {
		n.refresh(links)
		n.mu.Lock()
		defer n.mu.Unlock()
		n.refreshing = false
	})
}

// refresh asks for the routes, and finds out which suspect links work again.
func (n *nodes) refresh(links []*link) {
	for _, l := range links {
		if l.suspect.Load() {
			n.background(func() { n.revive(l) })
		}
	}
	if n.givenOnly {
		return
	}
	// A given address that works comes first: only such an answer can name another cluster.
	working, others := sortLinks(links)
	for _, l := range append(working, others...) {
		ctx, cancel := context.WithTimeout(n.ctx, routesTimeout)
		routes, err := reprisev1.NewRepriseServiceClient(l.conn).GetRoutes(ctx, &reprisev1.GetRoutesRequest{})
		cancel()
		if err == nil {
			n.learn(l, routes)
			return
		}
	}
}

// revive ends the suspicion against a link if a node answers there.
func (n *nodes) revive(l *link) {
	ctx, cancel := context.WithTimeout(n.ctx, routesTimeout)
	defer cancel()
	if err := checkHealth(ctx, l.conn); err == nil || !classify(n.ctx, err, nil).again {
		l.answered()
	}
}

// learn stores the routes that came on a link. It begins to connect to new nodes, and closes the links to
// those that are gone.
func (n *nodes) learn(from *link, m *reprisev1.GetRoutesResponse) {
	cluster, addresses := m.GetClusterId(), m.GetAddresses()
	switch {
	case from.learned():
		cluster = from.cluster
	case cluster == "": // the node does not know its cluster yet
		addresses = nil
	case from.handshakes.Load() == 0: // the caller's options have replaced our transport, which the proof needs
		addresses = nil
	}
	leaders, partitions := leadersOf(m)
	n.mu.Lock()
	if n.closed {
		n.mu.Unlock()
		return
	}
	if maps.Equal(n.leaders, leaders) {
		n.maxAge = min(2*n.maxAge, routesAge)
	} else {
		n.maxAge = newRoutesAge
	}
	n.leaders, n.partitions = leaders, partitions
	old := n.links
	n.cluster, n.addresses = cluster, addresses[:min(len(addresses), maxLearned)]
	links := n.linksLocked(cluster, n.addresses)
	n.links = links
	n.mu.Unlock()
	for _, l := range old {
		if !slices.Contains(links, l) {
			_ = l.conn.Close() // its errors do not matter any more
		}
	}
	for _, l := range links {
		l.conn.Connect()
	}
}

// linksLocked returns the links to the given addresses, and to the learned addresses of a cluster.
func (n *nodes) linksLocked(cluster string, addresses []string) []*link {
	links := slices.Clone(n.links[:len(n.given)])
	for _, address := range addresses {
		if slices.ContainsFunc(links, func(l *link) bool { return l.address == address }) {
			continue
		}
		if at := slices.IndexFunc(n.links, func(l *link) bool { return l.address == address && l.cluster == cluster }); at >= 0 {
			links = append(links, n.links[at])
		} else if l, err := n.newLink(address, cluster); err == nil { // an invalid address is like one that does not answer
			links = append(links, l)
		}
	}
	return links
}

// partitionOf returns the partition of a slot; 0 if it is not known.
func (n *nodes) partitionOf(slot history.Slot) uint32 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.partitions[slot]
}

// leadersOf returns the address of the leader and the partition for each slot that has one.
func leadersOf(m *reprisev1.GetRoutesResponse) (map[history.Slot]string, map[history.Slot]uint32) {
	leaders, partitions := make(map[history.Slot]string, history.Slots), make(map[history.Slot]uint32, history.Slots)
	for _, r := range m.GetRoutes() {
		for _, s := range r.GetSlots() {
			for slot := s.GetFirst(); slot <= s.GetLast() && slot < history.Slots; slot++ {
				leaders[history.Slot(slot)], partitions[history.Slot(slot)] = r.GetApiAddress(), r.GetPartition()
			}
		}
	}
	return leaders, partitions
}
