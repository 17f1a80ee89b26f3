package workers

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
)

// Pool has the workers that are connected to this node. It is safe for concurrent use.
type Pool struct {
	cfg       *Config
	directory *Directory
	Inspector *Inspector
	witness   *witness
	slow      slowWork

	mu           sync.Mutex // guards the fields below, and what changes in links and leases
	links        map[history.TaskHub][]*link
	disconnected []*link  // until their leases have ended
	version      uint64   // of the roster
	former       []string // the connections of the last workers that have left
	silent       []formerSilence
	byToken      map[string]*lease
	byKey        map[itemKey][]*lease
	draining     bool // workers get no more activities
	closing      bool // nor operations
	answers      keptAnswers
	chunkBytes   int                        // of all links
	sentAway     []history.TaskHub          // whose workers this node has sent away since it was drained
	starvedWork  []history.Work             // activities that have found no room
	unseen       map[history.Slot]time.Time // see LastSilence

	starved atomic.Bool // starvedWork is not empty
}

// Bounds for the workers of one node.
const (
	maxWorkers       = 2048
	maxWorkersOfHub  = 256
	maxRosterFilters = 16 << 20 // bytes
	maxFiltersOfHub  = 2 << 20

	maxFinishingBytes = 2 << 20 // in a roster
)

// ErrSilent ends the stream of a worker that takes work items and does not answer.
var ErrSilent = api.Errorf(api.CodeTimeout, "the worker was disconnected, because it did not answer")

func newPool(cfg *Config, d *Directory) *Pool {
	p := &Pool{
		cfg: cfg, directory: d, unseen: make(map[history.Slot]time.Time),
		links: make(map[history.TaskHub][]*link), byToken: make(map[string]*lease), byKey: make(map[itemKey][]*lease),
	}
	p.Inspector, p.witness, p.slow.pool = &Inspector{cfg, d, p}, &witness{cfg: cfg, directory: d, pool: p}, p
	return p
}

// Connect sends work items to a worker until ctx is done or the worker has failed, and returns the reason.
// It returns nil after the last item for a worker that has announced its stop.
// If the worker does not read, send may still block then. The caller must end the stream, which makes it return.
func (p *Pool) Connect(ctx context.Context, hello Hello, send func(*durabletask.WorkItem) error) error {
	l, err := newLink(p.cfg.Self, hello)
	if err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	ctx, endStream := context.WithCancel(ctx)
	defer endStream()
	l.stream = ctx
	l.ctx, l.disconnect = access.Outlast(ctx)
	defer l.disconnect(nil)
	if err := p.add(l); errors.Is(err, errDrained) {
		return p.refuse(ctx, l.Hub)
	} else if err != nil {
		return err
	}
	// These are not in Tasks: a worker may connect while the node stops, and its stream may block.
	go func() {
		if p.sendItems(l, send); l.stops() {
			endStream() // even if it is finishing
		}
	}()
	go p.watch(l)
	p.publish()
	p.cfg.Log.Info("worker connected", "worker", l.Name, "taskhub", string(l.Hub), "agent", l.Agent)
	p.offerRoom()
	select {
	case <-l.ctx.Done():
	case <-p.cfg.Ctx.Done():
		l.disconnect(errStopping)
	}
	p.remove(l)
	p.publish()
	go func() {
		p.endAfterGrace(l)
		p.forget(l)
		p.publish()
		endStream()
	}()
	if l.finishing() {
		p.cfg.Log.Info("the token of a worker has expired; it gets no new work until it has finished the old", "worker", l.Name, "taskhub", string(l.Hub))
		<-ctx.Done()
		p.publish()
	}
	reason := context.Cause(l.ctx).Error()
	if errors.Is(context.Cause(l.ctx), context.Canceled) {
		reason = "it closed its stream, or the connection was lost"
	}
	p.cfg.Log.Info("worker disconnected", "worker", l.Name, "taskhub", string(l.Hub), "reason", reason)
	if errors.Is(context.Cause(l.ctx), errStops) {
		return nil
	}
	return context.Cause(l.ctx)
}

func (p *Pool) add(l *link) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cfg.isDrained(p.cfg.Self) {
		return errDrained
	}
	workers, bytes := 0, l.filterBytes
	for _, links := range p.links {
		workers, bytes = workers+len(links), bytes+filterBytes(links)
	}
	if workers >= maxWorkers || len(p.links[l.Hub]) >= maxWorkersOfHub || bytes > maxRosterFilters {
		return fmt.Errorf("%w: a node takes %d workers, %d of one task hub, with %d bytes of filters together; connect to another node",
			api.ErrOverloaded, maxWorkers, maxWorkersOfHub, maxRosterFilters)
	}
	if filterBytes(p.links[l.Hub])+l.filterBytes > maxFiltersOfHub {
		return fmt.Errorf("%w: a node takes %d bytes of filters from the workers of one task hub; connect to another node, or without filters",
			api.ErrOverloaded, maxFiltersOfHub)
	}
	p.links[l.Hub] = append(p.links[l.Hub], l)
	p.resumeSilence(l)
	return nil
}

func filterBytes(links []*link) (sum int) {
	for _, l := range links {
		sum += l.filterBytes
	}
	return sum
}

func (p *Pool) remove(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.links[l.Hub] = slices.DeleteFunc(p.links[l.Hub], func(other *link) bool { return other == l })
	if len(p.links[l.Hub]) == 0 {
		delete(p.links, l.Hub)
	}
	p.former = append(p.former[max(len(p.former)-maxWorkers, 0):], l.caller.Connection)
	l.disconnected = time.Now()
	l.noteWaiting(l.disconnected)
	p.keepSilence(l)
	if l.window.silence != nil {
		l.window.silence.Stop()
	}
	p.disconnected = append(p.disconnected, l)
}

func (p *Pool) forget(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.disconnected = slices.DeleteFunc(p.disconnected, func(other *link) bool { return other == l })
}

// allLinks returns the workers that may have leases, connected or not. Call with mu held.
func (p *Pool) allLinks() []*link {
	return append(slices.Concat(slices.Collect(maps.Values(p.links))...), p.disconnected...)
}

// publish gives the directory a new roster.
func (p *Pool) publish() {
	p.mu.Lock()
	p.version++
	r := roster{Node: p.cfg.Self, Process: p.cfg.Process, Version: p.version, OfDisconnected: make(map[history.TaskHub]int)}
	r.SentAway, r.SlowRuns, r.SlowAttempts = slices.Clone(p.sentAway), p.slow.runs, p.slow.attempts
	for _, links := range p.links {
		for _, l := range links {
			r.Workers = append(r.Workers, l.Worker)
			for kind, s := range l.silence {
				if s.told {
					r.Silent = append(r.Silent, silentWorker{l.ID, history.WorkKind(kind)})
				}
			}
		}
	}
	r.Workers = append(r.Workers, p.cfg.goWorkers()...)
	r.WithSides = p.cfg.hubsWithSides()
	room := maxFinishingBytes
	for _, l := range p.disconnected {
		r.OfDisconnected[l.Hub] += len(l.places[history.ActivityWork])
		if bytes := len(l.Name) + l.filterBytes; l.finishing() && bytes <= room {
			r.Finishing, room = append(r.Finishing, finishingWorker{l.Hub, l.Name, l.Filter}), room-bytes
		}
	}
	p.mu.Unlock()
	p.directory.learn(r)
}
