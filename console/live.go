package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/streamhttp"
)

const eventStream = "text/event-stream"

// The pace of a live page.
const (
	// A page rests between two renderings: for minRest, and for restFactor times as long as the last one took.
	minRest    = 500 * time.Millisecond
	restFactor = 4
	// Some things change without a commit, such as the node of an attempt. So a page is rendered again after
	// a second without news, and then less and less often, up to maxQuiet. live.js expects an update that often.
	maxQuiet = 20 * time.Second
	// slowAfter is when a page says that its rendering waits for the cluster.
	slowAfter = 3 * time.Second
)

// update is an event of a stream.
type update struct {
	// Main is the new content of the page; empty if that has not changed.
	Main string `json:"main,omitempty"`
	// Stale is why the content could not be read again.
	Stale string `json:"stale,omitempty"`
	// Fresh says that the content was read just now. An update may also have only notices.
	Fresh   bool     `json:"fresh,omitempty"`
	Notices []string `json:"notices,omitempty"`
	// Consoles are the URLs of the consoles by node, for the case that this one dies.
	Consoles map[string]string `json:"consoles,omitempty"`
	// Reconnect ends a healthy stream. The browser opens the next one at once.
	Reconnect bool `json:"reconnect,omitempty"`
}

// livePage is a page that a browser follows. One goroutine uses it.
type livePage struct {
	*console
	w      http.ResponseWriter
	visit  *visit
	screen screen
	host   string // that the browser has asked for

	shown string // the content that the browser has
	next  update
}

// stream sends a page again whenever it changes, until the browser leaves.
func (c *console) stream(w http.ResponseWriter, r *http.Request, v *visit, s screen) {
	w.Header().Set("Content-Type", eventStream)
	w.Header().Set("X-Accel-Buffering", "no") // for nginx
	l := &livePage{console: c, w: w, visit: v, screen: s, host: r.Host}
	select {
	case c.streaming <- struct{}{}:
		defer func() { <-c.streaming }()
		l.next.Stale = sentence(l.follow(r.Context()).Error())
		l.next.Reconnect = errors.Is(context.Cause(r.Context()), streamhttp.ErrReconnect)
	default:
		l.next.Stale = fmt.Sprintf("This node keeps %d pages live already.", maxStreams)
	}
	_ = l.send() // fails only if the browser is gone
}

// follow renders and sends the page whenever there is news. It returns why it cannot go on, never nil.
func (l *livePage) follow(ctx context.Context) error {
	ctx, end := context.WithCancelCause(ctx)
	news := make(chan client.News, 1)
	var listener sync.WaitGroup
	defer listener.Wait()
	defer end(nil)
	defer context.AfterFunc(streamhttp.UntilShutdown(ctx), func() { end(errors.New("this node is stopping")) })()
	listener.Go(func() { end(listen(ctx, l.visit.client, news)) })
	for quiet := maxQuiet; ; {
		select {
		case n := <-news:
			quiet = time.Second
			if err := l.tell(ctx, n); err != nil {
				return err
			}
		case <-time.After(quiet):
			quiet = min(3*quiet, maxQuiet)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		rest := l.render(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := l.send(); err != nil {
			return err
		}
		chans.Sleep(ctx, rest)
	}
}

// listen keeps the latest news in a channel with the capacity 1.
func listen(ctx context.Context, c *client.Client, latest chan client.News) error {
	for n, err := range c.Changes(ctx) {
		if err != nil {
			return err
		}
		select {
		case <-latest:
		default:
		}
		latest <- n
	}
	return ctx.Err()
}

// tell sends new notices at once: they may be the reason why the next rendering takes long.
func (l *livePage) tell(ctx context.Context, n client.News) error {
	if l.next.Consoles != nil && slices.Equal(n.Notices, l.next.Notices) {
		return nil
	}
	l.next.Notices = n.Notices
	if err := l.send(); err != nil {
		return err
	}
	if l.next.Consoles != nil && len(n.Notices) > 0 {
		return nil // a description would wait for the node that is down
	}
	cluster, err := l.visit.client.Cluster(ctx)
	l.next.Consoles = consolesFor(l.host, cluster.Nodes)
	return err
}

// render prepares the next update, and returns how long to rest after it.
func (l *livePage) render(ctx context.Context) time.Duration {
	began := time.Now()
	var main string
	done := l.sayIfSlow()
	err := l.updating.inTurn(ctx, func(ctx context.Context) error {
		p, err := l.visit.load(ctx, l.screen)
		if errors.Is(err, client.ErrNotFound) || errors.As(err, new(inputError)) {
			p, err = l.visit.problem(err), nil
		}
		if err == nil {
			main, err = p.main()
		}
		return err
	})
	if err = errors.Join(err, done()); err != nil {
		l.next.Stale = sentence(err.Error())
		return 2 * minRest
	}
	l.next.Stale, l.next.Fresh = "", true
	if main != l.shown {
		l.next.Main, l.shown = main, main
	}
	return min(max(minRest, restFactor*time.Since(began)), maxQuiet/4)
}

// sayIfSlow tells the browser that its content is old, unless done is called soon. Until then, the caller must
// not use the next update.
func (l *livePage) sayIfSlow() (done func() error) {
	sent := make(chan error, 1)
	timer := time.AfterFunc(slowAfter, func() {
		l.next.Stale = cmp.Or(l.next.Stale, "The cluster is slow to answer.")
		sent <- l.send()
	})
	return func() error {
		if timer.Stop() {
			return nil
		}
		return <-sent
	}
}

func (l *livePage) send() error {
	out := http.NewResponseController(l.w)
	_ = out.SetWriteDeadline(time.Now().Add(patience)) // not every server has deadlines
	defer func() { _ = out.SetWriteDeadline(time.Time{}) }()
	encoder := json.NewEncoder(l.w)
	encoder.SetEscapeHTML(false)
	fmt.Fprint(l.w, "data: ") // Flush returns the error
	err := encoder.Encode(l.next)
	fmt.Fprint(l.w, "\n")
	l.next.Main, l.next.Fresh = "", false
	return errors.Join(err, out.Flush())
}
