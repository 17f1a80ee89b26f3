package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/reprise-run/reprise/internal/errno"
)

// tcpPeer sends requests to one other node. It has at most one session at a time. After a failed
// session there is a pause, which grows with each failure.
type tcpPeer struct {
	tcp *TCP
	id  NodeID

	mu      sync.Mutex // guards the fields below
	session *session   // nil while there is none
	last    error      // why the last one ended
	backoff time.Duration
	retryAt time.Time
	closed  bool
}

// session is one connection to another node. It begins with the first request, which waits until the
// connection is open, and ends when the connection is lost.
type session struct {
	out   *outbox
	calls calls
	ctx   context.Context
	end   context.CancelFunc

	mu   sync.Mutex
	live bool // the other node has accepted the connection
}

func (p *tcpPeer) request(ctx context.Context, method Method, class Class, body []byte, done func([]byte, error)) {
	s, err := p.open()
	if err != nil {
		done(nil, err)
		return
	}
	number, ok := s.calls.add(ctx, p.id, done)
	if !ok { // the session has ended already
		p.mu.Lock()
		err = p.last
		p.mu.Unlock()
		done(nil, fmt.Errorf("%w: %s: %w", ErrUnreachable, p.id, err))
		return
	}
	if !s.out.put(&message{kind: frameRequest, class: class, number: number, method: method, body: body, ctx: ctx}) {
		s.calls.finish(number, nil, fmt.Errorf("%w: %s", ErrBusy, p.id))
	}
}

// open returns the session. If there is none, it starts one, except during the pause after a failed
// session.
func (p *tcpPeer) open() (*session, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.session != nil:
		return p.session, nil
	case p.closed:
		return nil, fmt.Errorf("%w: this node is closing", ErrUnreachable)
	case time.Now().Before(p.retryAt):
		return nil, fmt.Errorf("%w: %s: %w", ErrUnreachable, p.id, p.last)
	}
	s := &session{out: newOutbox()}
	s.ctx, s.end = context.WithCancel(p.tcp.ctx)
	p.session = s
	p.tcp.wg.Go(func() { p.run(s) })
	return s, nil
}

// run connects and serves the session until it fails. Then all unanswered requests fail.
func (p *tcpPeer) run(s *session) {
	defer s.end()
	key := p.tcp.cfg.Key()
	err := p.connect(s)
	p.mu.Lock()
	if p.session == s {
		p.session = nil
	}
	p.last = err
	if s.isLive() {
		p.backoff = 0
	} else {
		p.backoff = min(max(2*p.backoff, firstBackoff), maxBackoff)
	}
	p.retryAt = time.Now().Add(p.backoff)
	p.mu.Unlock()
	if processGone(err) && s.ctx.Err() == nil { // first: who sees a request fail may ask whether the process has died
		p.tcp.closedBy(p.id, key)
	}
	s.calls.close(fmt.Errorf("%w: %s: %w", ErrUnreachable, p.id, err))
}

func (p *tcpPeer) connect(s *session) error {
	t := p.tcp
	addr, ok := t.cfg.Resolve(p.id)
	if !ok {
		return errors.New("its address is unknown")
	}
	ctx, cancel := context.WithTimeout(s.ctx, dialTimeout)
	raw, err := t.cfg.Dial(ctx, addr)
	cancel()
	if err != nil {
		return err
	}
	conn, err := t.secure(raw, addr)
	if err != nil {
		_ = raw.Close() // the first error is returned
		p.warn(addr, err)
		return err
	}
	stop := context.AfterFunc(s.ctx, func() { _ = conn.Close() }) // wakes the reader
	defer stop()
	defer conn.Close()
	link := newTCPLink(conn, s.out)
	theirs, err := link.greet(hello{process: t.process, cluster: t.cfg.Cluster(), from: t.cfg.Self, to: p.id})
	if err != nil {
		err = explained(err)
		p.warn(addr, err)
		return fmt.Errorf("hello to %s: %w", addr, err)
	}
	defer t.track(conn)()
	refusal := cmp.Or(theirs.refusal, t.impostor(conn, p.id))
	if refusal == "" && theirs.from != p.id {
		refusal = fmt.Sprintf("address %s belongs to node %s", addr, theirs.from)
	}
	if refusal == "" && theirs.cluster != "" && t.cfg.Cluster() != "" && theirs.cluster != t.cfg.Cluster() {
		refusal = fmt.Sprintf("it belongs to cluster %s, but this node to cluster %s", theirs.cluster, t.cfg.Cluster())
	}
	if refusal != "" {
		t.refused.warn("could not connect to a node", string(p.id), addr, refusal)
		return fmt.Errorf("%w: %s", ErrRefused, refusal)
	}
	t.met(p.id, theirs.process)
	s.mu.Lock()
	s.live = true
	s.mu.Unlock()
	return link.run(s.ctx, func(m *message) error {
		if m.kind == frameRequest {
			return fmt.Errorf("%w: got a request on a connection for answers", errFrame)
		}
		// Answers have no method, so errors name only the node.
		body, err := decodeAnswer(p.id, m.method, m.kind, m.body)
		s.calls.finish(m.number, body, err)
		return nil
	})
}

// warn logs why this node and the other one do not accept each other. A connection that was only lost
// is no reason to worry: the next one may work.
func (p *tcpPeer) warn(addr string, err error) {
	var timeout net.Error
	if p.tcp.ctx.Err() != nil || processGone(err) || errors.As(err, &timeout) && timeout.Timeout() {
		return
	}
	p.tcp.refused.warn("could not connect to a node", string(p.id), addr, err.Error())
}

func (s *session) isLive() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.live
}

func (p *tcpPeer) connected() bool {
	p.mu.Lock()
	s := p.session
	p.mu.Unlock()
	return s != nil && s.isLive()
}

// seen ends the pause before the next connection, because the other node is running.
func (p *tcpPeer) seen() {
	p.mu.Lock()
	p.backoff, p.retryAt = 0, time.Time{}
	p.mu.Unlock()
}

func (p *tcpPeer) close() {
	p.mu.Lock()
	p.closed = true
	s := p.session
	p.mu.Unlock()
	if s != nil {
		s.end()
	}
}

// processGone reports whether the error of a connection means that the other process has ended. It
// returns false if the process may only be unreachable.
func processGone(err error) bool {
	var timeout net.Error
	switch {
	case errors.As(err, &timeout) && timeout.Timeout():
		return false
	case errno.Is(err, syscall.ETIMEDOUT), errors.Is(err, ErrRefused), errors.Is(err, errFrame):
		return false
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errno.Is(err, syscall.ECONNREFUSED) || errno.Is(err, syscall.ECONNRESET) || errno.Is(err, syscall.EPIPE)
}
