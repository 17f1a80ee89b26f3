package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// New returns the console of the cluster that a client calls. Visitors act with the rights of that client. So
// it answers only on loopback, unless an [Option] says otherwise.
//
// A live page is one long request, so a login in front of the handler checks it only when it connects. To end the
// page when the login ends, cancel the context of its request.
//
// If middleware wraps the [http.ResponseWriter], give the wrapper a method Unwrap() http.ResponseWriter. Otherwise
// pages say "Feature not supported", and are not live.
func New(c *client.Client, opts ...Option) http.Handler {
	o := newOptions(opts)
	return protect(&console{
		client: c, opening: make(turns, maxReading), updating: make(turns, maxReading), acting: make(turns, maxReading),
		streaming: make(turns, maxStreams), tailing: make(turns, maxStreams), transferring: make(turns, maxTransfers),
		identify: o.identify,
	}, o)
}

const (
	// maxReading is how many pages of a kind read the cluster at a time; others wait. maxStreams is how many pages can be
	// live, and how many can show a stream of an instance.
	maxReading, maxStreams = 16, 200
	// patience is how long the cluster may take to answer for one page, and the browser to take it.
	patience = 20 * time.Second
)

// console serves the pages. It is safe for concurrent use.
type console struct {
	client   *client.Client
	identify func(context.Context, history.TaskHub) Visitor // may be nil
	// Each kind has its own turns. Otherwise live pages that wait for one partition would keep everybody out.
	opening, updating, acting, streaming, tailing, transferring turns
}

// turns has an element for each page whose turn it is.
type turns chan struct{}

// screen is a kind of page.
type screen struct {
	template string
	section  string // of the navigation
	load     func(context.Context, *visit) (any, error)
}

// screens are by the last part of their path. All lie in one folder, so that relative URLs work wherever the
// console is mounted.
var screens = map[string]screen{
	"":          {"now", "Now", loadNow},
	"instances": {"instances", "Instances", loadInstances},
	"instance":  {"instance", "Instances", loadInstance},
	"jobs":      {"jobs", "Instances", loadJobs},
	"entities":  {"entities", "Entities", loadEntities},
	"entity":    {"entity", "Entities", loadEntity},
	"unhandled": {"unhandled", "Now", loadUnhandled},
	"code":      {"code", "Code", loadCode},
	"releases":  {"releases", "Code", loadReleases},
	"schedules": {"schedules", "Schedules", loadSchedules},
	"schedule":  {"schedule", "Schedules", loadSchedule},
	"queues":    {"queues", "Queues", loadQueues},
	"queue":     {"queue", "Queues", loadQueue},
	"limiters":  {"limiters", "Queues", loadLimiters},
	"limiter":   {"limiter", "Queues", loadLimiter},
	"cluster":   {"cluster", "Cluster", loadCluster},
	"hubs":      {"hubs", "", loadHubs},
	"revoked":   {"revoked", "Cluster", loadRevoked},
}

// writeMethods has the paths that change something.
var writeMethods = map[string]string{"act": http.MethodPost, "blob": http.MethodPut}

func (c *console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, name := path.Split(r.URL.Path)
	if r.Method != http.MethodGet && r.Method != http.MethodHead && r.Method != writeMethods[name] {
		http.Error(w, "this page can only be read", http.StatusMethodNotAllowed)
		return
	}
	if serveAsset(w, r, name) {
		return
	}
	v, err := newVisit(c.client, name, w, r)
	if c.identify != nil {
		visitor := c.identify(r.Context(), v.Hub())
		v.Visitor = &visitor
	}
	s, known := screens[name]
	switch {
	case err != nil:
		v.problem(err).serve(w)
	case name == "" && v.Get("hub") == "" && v.home() != "":
		redirect(w, v.home())
	case name == "items":
		c.serveItems(w, r, v)
	case name == "blob":
		c.serveBlob(w, r, v)
	case known && r.Header.Get("Accept") == eventStream:
		c.stream(w, r, v, s)
	default:
		queue := c.opening
		if name == "act" {
			queue = c.acting
		}
		if err := queue.inTurn(r.Context(), func(ctx context.Context) error { return answer(ctx, w, r, v) }); err != nil {
			p := v.problem(err)
			p.Section, p.Live = s.section, known // the screen replaces the error as soon as it can be read
			p.serve(w)
		}
	}
}

// answer answers a request. It has written nothing if it returns an error.
func answer(ctx context.Context, w http.ResponseWriter, r *http.Request, v *visit) error {
	switch s, known := screens[v.name]; {
	case known:
		p, err := v.load(ctx, s)
		if err == nil {
			p.serve(w)
		}
		return err
	case v.name == "act":
		return act(ctx, w, r, v)
	case v.name == "export" && v.query.Has("payload"):
		return exportPayload(ctx, w, v)
	case v.name == "export":
		return export(ctx, w, v)
	case v.name == "search":
		return search(ctx, w, v)
	}
	return errNoPage
}

// inTurn calls read when it has a turn. Waiting and reading together end after [patience].
func (t turns) inTurn(ctx context.Context, read func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("the cluster did not answer within %v", patience))
	defer cancel()
	select {
	case t <- struct{}{}:
		defer func() { <-t }()
		return read(ctx)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// redirect leads to another page. Unlike [http.Redirect], it leaves the URL relative: a proxy may have
// removed a part of the path.
func redirect(w http.ResponseWriter, to string) {
	w.Header().Set("Location", to)
	w.WriteHeader(http.StatusSeeOther)
}

var errNoPage = errors.New("the console has no such page")

// inputError is a mistake in a URL or a form.
type inputError struct{ error }

func badInput(format string, args ...any) error { return inputError{fmt.Errorf(format, args...)} }

// statusOf returns the HTTP status for an error, and a heading for people.
func statusOf(err error) (int, string) {
	switch {
	case errors.Is(err, client.ErrNotFound), errors.Is(err, client.ErrNoNode), errors.Is(err, errNoPage):
		return http.StatusNotFound, "Not found"
	case errors.Is(err, client.ErrDenied), errors.Is(err, client.ErrUnauthenticated):
		return http.StatusForbidden, "Not allowed"
	case errors.Is(err, client.ErrInvalid), errors.As(err, new(inputError)):
		return http.StatusBadRequest, "Check your input"
	case errors.Is(err, client.ErrShed):
		return http.StatusServiceUnavailable, "The cluster is busy"
	case errors.Is(err, client.ErrOverloaded):
		return http.StatusTooManyRequests, "The cluster is busy"
	case errors.Is(err, client.ErrRefused), errors.Is(err, client.ErrEnded), errors.Is(err, client.ErrExpired):
		return http.StatusConflict, "The cluster refused"
	}
	return http.StatusServiceUnavailable, "The cluster does not answer"
}
