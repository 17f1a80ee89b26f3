package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/outage"
	"github.com/reprise-run/reprise/internal/workerconn"
)

const (
	// The pauses between two rounds over all addresses double, from firstRoundPause to longestRoundPause.
	firstRoundPause, longestRoundPause = 20 * time.Millisecond, time.Second
	// learnTimeout is how long a new worker waits for the addresses of the other nodes, before it chooses a node.
	learnTimeout = 250 * time.Millisecond
	// The pauses between two lines in the log about one outage double, from firstLogPause to longestLogPause.
	firstLogPause, longestLogPause = 5 * time.Second, 5 * time.Minute
)

// ServeWork is not for users: call Run of package worker.
//
// It gives a worker its main stream, to one node after the other, until ctx is done or waiting cannot help. Meanwhile it
// keeps side connections to the other nodes.
func (c *Client) ServeWork(ctx context.Context, worker workerconn.Caller) error {
	if c.badHub != nil {
		return fmt.Errorf("connect the worker: %w: %w", ErrInvalid, c.badHub)
	}
	var sides sync.WaitGroup
	defer sides.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(c.nodes.ctx, func() { cancel(ErrClosed) })()
	c.nodes.awaitRoutes(ctx)
	s := &workStreams{Client: c, worker: worker, request: tokenRequest{ctx: ctx}, pause: firstRoundPause, logPause: firstLogPause}
	if worker.Sides.Serve != nil && !c.nodes.givenOnly {
		sides.Go(func() { s.keepSides(ctx) })
	}
	for {
		if err := s.round(ctx); err != nil {
			return fmt.Errorf("connect the worker: %w", err)
		}
		chans.Sleep(ctx, s.pause/2+rand.N(s.pause))
		s.pause = min(2*s.pause, longestRoundPause)
	}
}

// workStreams is the state of [Client.ServeWork] between its streams. During one, only followToken uses request,
// token and log. Side connections use only the client, the worker and shown.
type workStreams struct {
	*Client
	worker  workerconn.Caller
	request tokenRequest
	shown   sharedToken

	token        string    // the last one that was shown
	worked       bool      // a node has taken a stream
	last         string    // the address of the last such stream
	movedTo      string    // the address to which its node has sent the worker, if it has
	refusedSince time.Time // zero: the last round met no refusal
	pause        time.Duration

	nextLog  time.Time
	logPause time.Duration
	unlogged int // failures since the last line
}

// round tries each address, until a node takes a stream and that ends. It returns an error if there must be no
// further round.
func (s *workStreams) round(ctx context.Context) error {
	links, err := s.nextLinks(ctx)
	if err != nil {
		return err
	}
	if err := s.nextToken(ctx); ctx.Err() != nil {
		return context.Cause(ctx)
	} else if err != nil && s.hopeless(err) {
		return s.failed(err, err)
	} else if err != nil {
		return s.failed(nil, err)
	}
	var refusal, failure error
	onlyTLS := true
	for _, l := range links {
		began := s.config.now()
		var accepted bool
		accepted, s.movedTo, err = s.stream(ctx, l, l.cluster, streamUser{s.token, s.worker.Serve, s.worker.Accepted, s.followToken})
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		err = fmt.Errorf("%s: %w", l.address, err)
		if accepted {
			s.lost(l, s.config.now().Sub(began), err)
			return nil
		}
		s.nodes.failed(l.address, 0)
		failure, onlyTLS = err, onlyTLS && errors.Is(err, ErrTLS)
		if errors.Is(err, ErrUnauthenticated) && s.config.token.replaced(s.token) {
			return nil
		}
		if s.hopeless(err) {
			refusal = err
		}
	}
	if onlyTLS && !s.worked {
		return failure
	}
	return s.failed(refusal, failure)
}

// nextLinks returns the links for a round. A worker that was moved tries the wanted node first. Otherwise it would rather
// go back than wait for an address that may not answer.
func (s *workStreams) nextLinks(ctx context.Context) ([]*link, error) {
	to := s.movedTo
	if s.movedTo = ""; to == "" {
		return s.nodes.forWorker(s.last)
	}
	s.nodes.awaitRoutes(ctx) // a client that makes no calls has not noticed that the node is back
	links, err := s.nodes.forWorker(s.last)
	working, others := sortLinks(links)
	if at := slices.IndexFunc(working, func(l *link) bool { return l.address == to }); at > 0 {
		working[0], working[at] = working[at], working[0]
	}
	return append(working, others...), err
}

// hopeless reports whether an error of one node will not go away by itself. A worker that has worked has shown that
// its settings are right. It outlasts a proxy that is being changed, and a new token that is late.
func (s *workStreams) hopeless(err error) bool {
	switch {
	case errors.Is(err, ErrIssuerDown):
		return false
	case !s.worked:
		return errors.Is(err, ErrRefused) && !errors.Is(err, errNoRoute)
	case errors.Is(err, ErrUnauthenticated):
		c := s.config
		return c.tokenFrom == nil && c.token != nil && c.token.path == ""
	}
	return errors.Is(err, ErrDenied) || errors.Is(err, ErrInvalid)
}

// failed ends a round in which no node took a stream. refusal is nil if no error was hopeless.
func (s *workStreams) failed(refusal, failure error) error {
	now := s.config.now()
	if refusal == nil {
		s.refusedSince = time.Time{}
		s.log("could not connect the worker; trying again", failure)
		return nil
	}
	if s.refusedSince.IsZero() {
		s.refusedSince = now
	}
	missing, ofFunc := errors.AsType[tokenError](refusal)
	mayPass := s.worked || ofFunc && !outage.IsRefusal(missing.cause)
	if !mayPass || now.Sub(s.refusedSince) >= s.config.patience { // an access file reaches the nodes one by one
		return refusal
	}
	s.log("could not connect the worker; trying again", refusal)
	return nil
}

// lost notes the end of a stream that a node had taken. Streams that end at once count as one outage.
func (s *workStreams) lost(l *link, lasted time.Duration, reason error) {
	s.worked, s.last, s.refusedSince = true, l.address, time.Time{}
	s.pause = min(s.pause, longestRoundPause/4) // after a cut, the node keeps the attempts of the worker only briefly
	if lasted >= taken {
		s.pause, s.nextLog, s.logPause, s.unlogged = firstRoundPause, time.Time{}, firstLogPause, 0
	}
	if s.movedTo != "" {
		s.worker.Log.Info("worker was sent to a node with fewer workers", "address", s.movedTo)
		return
	}
	s.log("lost the connection of the worker; connecting again", reason)
}

func (s *workStreams) log(what string, err error) {
	now := s.config.now()
	if now.Before(s.nextLog) {
		s.unlogged++
		return
	}
	facts := []any{"error", err}
	if s.unlogged > 0 {
		facts = append(facts, "more", s.unlogged)
	}
	s.worker.Log.Warn(what, facts...)
	s.nextLog, s.logPause, s.unlogged = now.Add(s.logPause), min(2*s.logPause, longestLogPause), 0
}

// streamUser is what differs between the main stream and the others.
type streamUser struct {
	token    string
	serve    func(workerconn.Stream) error
	accepted func()
	// follow calls show with each new token, until ctx is done.
	follow func(ctx context.Context, show func(string))
}

// stream gives the worker one stream, and returns why that has ended. cluster is that of a [link]. The stream has a
// connection of its own. A load balancer that knows only TCP would send the next one on the same connection to the same node.
func (s *workStreams) stream(ctx context.Context, to *link, cluster string, user streamUser) (accepted bool, movedTo string, err error) {
	l, err := s.nodes.newLink(to.address, cluster)
	if err != nil {
		return false, "", err
	}
	var renewing sync.WaitGroup
	defer renewing.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer l.conn.Close() // it ends the stream; its error says nothing about that
	open, err := reprisev1.NewWorkerServiceClient(l.conn).Work(s.stamped(context.WithValue(ctx, chosenKey{}, user.token), call{}, "", time.Time{}))
	if err != nil {
		err = classify(ctx, err, nil).err
		if !l.learned() && errors.Is(err, ErrUnavailable) {
			if text := s.tlsDiffers(ctx, l.address, err); text != "" {
				err = &callError{text, ErrTLS}
			}
		}
		return false, "", err
	}
	answered := make(chan struct{})
	stream := &workStream{BidiStreamingClient: open, onAccepted: func() { close(answered); user.accepted() }}
	renewing.Go(func() {
		select {
		case <-answered:
		case <-ctx.Done():
			return
		}
		user.follow(ctx, func(next string) { _ = stream.Send(workerconn.NewToken(next)) }) // Recv reports the errors of Send
	})
	err = user.serve(stream)
	if errors.Is(err, workerconn.ErrSilent) {
		to.suspect.Store(true)
	}
	if trailer := stream.trailer.Load(); trailer != nil {
		if to := trailer.Get(workerconn.MovedTrailer); len(to) > 0 {
			movedTo = to[0]
		}
		if errors.Is(err, io.EOF) {
			err = errors.New("the node has ended the stream")
		} else if _, ofGRPC := status.FromError(err); ofGRPC && err != nil {
			err = classify(ctx, err, *trailer).err
		}
	}
	return stream.accepted.Load(), movedTo, err
}

// workStream notes how a stream begins and ends. A node that refuses a worker sends nothing.
type workStream struct {
	grpc.BidiStreamingClient[reprisev1.WorkFrames, reprisev1.WorkFrames]
	onAccepted func()
	accepted   atomic.Bool
	trailer    atomic.Pointer[metadata.MD] // nil until Recv has failed
	sending    sync.Mutex                  // gRPC allows one sender at a time
}

func (s *workStream) Send(m *reprisev1.WorkFrames) error {
	s.sending.Lock()
	defer s.sending.Unlock()
	return s.BidiStreamingClient.Send(m)
}

func (s *workStream) Recv() (*reprisev1.WorkFrames, error) {
	m, err := s.BidiStreamingClient.Recv()
	if err != nil {
		s.trailer.Store(new(s.Trailer()))
	} else if !s.accepted.Swap(true) {
		s.onAccepted()
	}
	return m, err
}

// EndedByNode implements [workerconn.Explained].
func (s *workStream) EndedByNode() bool {
	trailer := s.trailer.Load()
	return trailer != nil && len(trailer.Get(api.ErrorKey)) > 0
}

// forWorker returns the links to try for a worker: those that work in random order, so that workers spread over the
// nodes, and then the others. The address that the worker has just left comes last.
func (n *nodes) forWorker(left string) ([]*link, error) {
	links, err := n.candidates(0)
	rand.Shuffle(len(links), func(i, j int) { links[i], links[j] = links[j], links[i] })
	working, others := sortLinks(links)
	links = append(working, others...)
	if at := slices.IndexFunc(links, func(l *link) bool { return l.address == left }); at >= 0 {
		l := links[at]
		links = append(slices.Delete(links, at, at+1), l)
	}
	return links, err
}

// awaitRoutes waits a moment, until the client has asked for the other nodes and has connected to them.
func (n *nodes) awaitRoutes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, learnTimeout)
	defer cancel()
	if _, err := n.candidates(0); err != nil { // the first round returns it
		return
	}
	for refreshing := true; refreshing && ctx.Err() == nil; {
		time.Sleep(learnTimeout / 50) // a refresh tells nobody of its end
		n.mu.Lock()
		refreshing = n.refreshing
		n.mu.Unlock()
	}
	n.mu.Lock()
	links := n.links
	n.mu.Unlock()
	for _, l := range links {
		for state := l.conn.GetState(); state == connectivity.Idle || state == connectivity.Connecting; state = l.conn.GetState() {
			if !l.conn.WaitForStateChange(ctx, state) {
				return
			}
		}
	}
}
