package client

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/workerconn"
)

const (
	// The pauses between two looks for nodes double after each change, from firstLook to longestLook.
	firstLook, longestLook = 20 * time.Millisecond, time.Minute
	// The pauses before a node is tried again double, from firstSidePause to longestSidePause. A connection that has
	// lasted for steadySide ends that.
	firstSidePause, longestSidePause = time.Second, 5 * time.Minute
	steadySide                       = time.Minute
	// sidePace is the time between two new side connections, after the first [workerconn.MaxSides]. Each changes the worker's
	// offer three times, and nodes allow one change a second.
	sidePace = 4 * time.Second
)

// sideStreams keeps a side connection to each node that the client reaches at the address which the cluster names. They
// only save time, so their failures are no errors.
type sideStreams struct {
	*workStreams
	byAddress map[string]*sideStream
	ended     chan *sideStream
	open      int
	paid      time.Time // until when the last new ones count for sidePace
}

// sideStream is the way to one node.
type sideStream struct {
	open      bool
	began     time.Time
	pause     time.Duration
	notBefore time.Time
}

// keepSides returns when ctx is done, and all side connections have ended.
func (s *workStreams) keepSides(ctx context.Context) {
	sides := &sideStreams{workStreams: s, byAddress: make(map[string]*sideStream), ended: make(chan *sideStream, workerconn.MaxSides)}
	var streams sync.WaitGroup
	defer streams.Wait()
	for pause := longestLook; ; {
		select {
		case <-ctx.Done():
			return
		case <-s.worker.Sides.Changed:
			pause = firstLook
			for _, side := range sides.byAddress { // a node may have refused it for having the main connection
				side.notBefore = time.Time{}
			}
		case side := <-sides.ended:
			pause = firstLook
			sides.noteEnd(side)
		case <-time.After(pause):
			pause = min(2*pause, longestLook)
		}
		sides.openMissing(ctx, &streams)
	}
}

func (s *sideStreams) noteEnd(side *sideStream) {
	s.open--
	if side.open = false; time.Since(side.began) >= steadySide {
		side.pause = 0
	}
	side.pause = min(max(2*side.pause, firstSidePause), longestSidePause)
	side.notBefore = time.Now().Add(side.pause/2 + rand.N(side.pause/2))
}

func (s *sideStreams) openMissing(ctx context.Context, streams *sync.WaitGroup) {
	main, wanted := s.worker.Sides.Wanted()
	if !wanted {
		return
	}
	cluster, named, links := s.nodes.named()
	for address, side := range s.byAddress {
		if !side.open && !slices.Contains(named, address) {
			delete(s.byAddress, address)
		}
	}
	for _, l := range links {
		if s.byAddress[l.address] == nil {
			s.byAddress[l.address] = new(sideStream)
		}
		side, now := s.byAddress[l.address], time.Now()
		if side.open || l.address == main || now.Before(side.notBefore) || s.open == workerconn.MaxSides || s.paid.Sub(now) > (workerconn.MaxSides-1)*sidePace {
			continue
		}
		side.open, side.began, s.open = true, now, s.open+1
		s.paid = now.Add(max(s.paid.Sub(now), 0) + sidePace)
		streams.Go(func() {
			s.serveSide(ctx, l, cluster)
			s.ended <- side
		})
	}
}

// serveSide shows the token of the main connection.
func (s *sideStreams) serveSide(ctx context.Context, to *link, cluster string) {
	token, replaced := s.shown.get()
	accepted, _, err := s.stream(ctx, to, cluster, streamUser{
		token: token, accepted: func() {},
		serve: func(stream workerconn.Stream) error { return s.worker.Sides.Serve(ctx, stream) },
		follow: func(ctx context.Context, show func(string)) {
			for {
				select {
				case <-replaced:
					token, replaced = s.shown.get()
					show(token)
				case <-ctx.Done():
					return
				}
			}
		},
	})
	if !accepted && ctx.Err() == nil {
		s.worker.Log.Debug("the worker could not open a side connection", "address", to.address, "error", err)
	}
}

// named returns the addresses that the cluster has named for its nodes, and the links to those that work, in random order.
func (n *nodes) named() (cluster string, addresses []string, working []*link) {
	links, err := n.candidates(0)
	if err != nil { // the main connection reports it
		return "", nil, nil
	}
	n.mu.Lock()
	cluster, addresses = n.cluster, n.addresses
	n.mu.Unlock()
	working, _ = sortLinks(slices.DeleteFunc(links, func(l *link) bool { return !slices.Contains(addresses, l.address) }))
	rand.Shuffle(len(working), func(i, j int) { working[i], working[j] = working[j], working[i] })
	return cluster, addresses, working
}

// sharedToken is the token that a worker shows on all its connections. It is safe for concurrent use.
type sharedToken struct {
	mu       sync.Mutex // guards the fields below
	text     string
	replaced chan struct{}
}

// get returns the token, and a channel that is closed when there is another one.
func (t *sharedToken) get() (text string, replaced <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.replaced == nil {
		t.replaced = make(chan struct{})
	}
	return t.text, t.replaced
}

func (t *sharedToken) set(text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if text != t.text && t.replaced != nil {
		close(t.replaced)
		t.replaced = nil
	}
	t.text = text
}
