package streamhttp

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/jsonrules"
)

const (
	contentType = "text/event-stream"
	// opening tells a browser to connect again after a second.
	opening = "retry: 1000\n\n"
	// keepAliveEvery is less than the idle timeouts of common proxies.
	keepAliveEvery = 15 * time.Second
	// stallTimeout is how long a reader may take nothing. It is more than keepAliveEvery, because HTTP/2 ends an
	// answer at its deadline even if nothing is being written.
	stallTimeout = 45 * time.Second
	// lastWriteTimeout replaces stallTimeout when the stream is cut short.
	lastWriteTimeout = time.Second
)

var errGone = errors.New("the reader has left, or takes nothing")

func setHeaders(h http.Header) {
	h.Set("Content-Type", contentType)
	h.Set("Cache-Control", "no-store, no-transform") // a proxy that compresses holds events back
	h.Set("X-Accel-Buffering", "no")                 // for nginx
	h.Set("X-Content-Type-Options", "nosniff")
}

// sender writes events. It has no queue: a write waits for a slow reader. A goroutine flushes, so that the items of
// a page share a packet, and sends comments that keep the connection alive.
type sender struct {
	w       http.ResponseWriter
	control *http.ResponseController
	gone    func() // is called if a write fails

	// turn protects w and began. A wait for a mutex would stop the clock in a bubble of testing/synctest.
	turn  chan struct{}
	began bool

	written  chan struct{} // capacity 1: there is something to flush
	progress chan struct{} // capacity 1: the reader has taken something
	paused   chan struct{}
	closed   chan struct{}
	flusher  sync.WaitGroup
	watcher  sync.WaitGroup
}

// newSender writes nothing yet. Call close before the handler returns.
func newSender(ctx context.Context, w http.ResponseWriter, gone func()) *sender {
	s := &sender{
		w: w, control: http.NewResponseController(w), gone: gone, turn: make(chan struct{}, 1),
		written: make(chan struct{}, 1), progress: make(chan struct{}, 1), paused: make(chan struct{}), closed: make(chan struct{}),
	}
	s.allow(stallTimeout)
	s.flusher.Go(s.keepFlushing)
	s.watcher.Go(func() { s.moveDeadline(ctx) })
	return s
}

func (s *sender) event(id, name string, data any) {
	var text strings.Builder
	if id != "" {
		text.WriteString("id: " + id + "\n")
	}
	text.WriteString("event: " + name + "\ndata: ")
	line, _ := jsonrules.MarshalVerbatim(data) // all data of this package has a JSON form, and that has no line end
	text.Write(line)
	text.WriteString("\n\n")
	s.write(text.String())
}

// write sends the status, if that is still to do, and a text.
func (s *sender) write(text string) {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if !s.began {
		setHeaders(s.w.Header())
		s.began, text = true, opening+text
	}
	if _, err := io.WriteString(s.w, text); err != nil {
		s.gone()
		return
	}
	chans.Signal(s.written)
	chans.Signal(s.progress)
}

func (s *sender) flush() {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if s.began && s.control.Flush() != nil {
		s.gone()
	}
}

func (s *sender) keepFlushing() {
	keepAlive := time.NewTicker(keepAliveEvery)
	defer keepAlive.Stop()
	for {
		select {
		case <-s.written:
			s.flush()
		case <-keepAlive.C:
			s.write(": keep-alive\n\n")
		case <-s.paused:
			return
		}
	}
}

// moveDeadline replaces the WriteTimeout of the server, which is for whole answers. It has its own goroutine, because
// it must end a write that waits.
func (s *sender) moveDeadline(ctx context.Context) {
	for moved := time.Now(); ; {
		select {
		case <-s.progress:
			if time.Since(moved) > time.Second {
				s.allow(stallTimeout)
				moved = time.Now()
			}
		case <-ctx.Done():
			s.allow(lastWriteTimeout)
			return
		case <-s.closed:
			return
		}
	}
}

func (s *sender) allow(d time.Duration) {
	_ = s.control.SetWriteDeadline(time.Now().Add(d)) // without deadlines, a reader whose answer ends connects again
}

// pause leaves all further writes to the caller. It reports whether the status is sent.
func (s *sender) pause() (began bool) {
	select {
	case <-s.paused:
	default:
		close(s.paused)
	}
	s.flusher.Wait()
	return s.began
}

func (s *sender) close() {
	s.pause()
	s.flush() // the server may close right after the handler
	close(s.closed)
	s.watcher.Wait()
}
