package news

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

const (
	// pulsePause is the time between two questions to a node, and newsPause that between two news. A
	// change waits at most for both.
	pulsePause = 80 * time.Millisecond
	newsPause  = 100 * time.Millisecond
	// newsLinger is how long a node follows the others, at least, after the last caller has gone.
	newsLinger = 15 * time.Second
	// maxNewsWaiters is how many calls of [Feed.Changes] may wait.
	maxNewsWaiters = 16384
)

// News says that something in the cluster may have changed.
type News struct {
	// Number counts the news of this node, from 1.
	Number uint64
	// Notices are sentences that say what is wrong now. All callers share the slice.
	Notices []string
}

// Feed turns the pulses of all nodes into news. It has one open question at each node, however many
// callers wait, and none while nobody uses it. It is safe for concurrent use.
type Feed struct {
	log       *slog.Logger
	pulses    *pulses
	members   *local.Members
	layouts   *local.Layouts
	wanted    chan struct{} // capacity 1; gets an item when active is set
	stopped   <-chan struct{}
	published local.Broadcast

	mu       sync.Mutex // guards the fields below
	active   bool
	waiters  int
	used     time.Time
	news     News // zero until an active feed has heard all nodes
	strained bool
}

// Config has the parts of the node that a feed uses.
type Config struct {
	Self    peer.NodeID
	Log     *slog.Logger
	RPC     *rpc.Endpoint
	Members *local.Members
	Layouts *local.Layouts
	Led     func() (partitions []uint32, strained bool) // see [local.Replicas.Led]
	Changed *local.Broadcast                            // layout, members, replicas or leaders changed
	Stopped <-chan struct{}                             // closed when the node stops
}

// New returns a feed, which has news while [Feed.Run] runs.
func New(c Config) *Feed {
	return &Feed{
		log: c.Log, members: c.Members, layouts: c.Layouts, stopped: c.Stopped, wanted: make(chan struct{}, 1),
		pulses: &pulses{self: c.Self, rpc: c.RPC, led: c.Led, changed: c.Changed},
	}
}

// Serve answers the feeds of other nodes.
func (f *Feed) Serve() { methodPulse.Handle(f.pulses.rpc, f.pulses.handle) }

// Meter returns m, extended to make news of each commit.
func (f *Feed) Meter(m leader.Meter) leader.Meter { return pulseMeter{m, &f.pulses.committed} }

// Touch makes news of a change that is no commit.
func (f *Feed) Touch() { f.pulses.committed.Fire() }

// Changes returns the newest news as soon as its number is higher than seen. There is news after something
// was committed, or a node or a leader came or went. Errors: [rpc.ErrUnavailable], [api.ErrOverloaded] and
// that of the context.
func (f *Feed) Changes(ctx context.Context, seen uint64) (News, error) {
	waiters := f.use(1)
	defer f.use(-1)
	if waiters > maxNewsWaiters {
		return News{}, fmt.Errorf("%w: too many callers watch the cluster", api.ErrOverloaded)
	}
	for {
		published := f.published.Wait()
		if news, _ := f.newest(); news.Number > seen {
			return news, nil
		}
		select {
		case <-published:
		case <-ctx.Done():
			return News{}, ctx.Err()
		case <-f.stopped:
			return News{}, fmt.Errorf("%w: node is stopping", rpc.ErrUnavailable)
		}
	}
}

// Strained reports whether a leader in the cluster is close to overload. It does not wait: the first call
// after a pause knows only the leaders on this node.
func (f *Feed) Strained() bool {
	f.use(0)
	_, strained := f.newest()
	return strained || f.pulses.here().Strained
}

// use keeps the feed active. It adds to the number of waiters, and returns the sum.
func (f *Feed) use(waiters int) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.waiters += waiters
	f.used = time.Now()
	if !f.active {
		f.active = true
		f.wanted <- struct{}{} // Run took the last item before it cleared active
	}
	return f.waiters
}

func (f *Feed) newest() (news News, strained bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.news, f.strained
}

// Run publishes news whenever the feed is in use, until ctx is done.
func (f *Feed) Run(ctx context.Context) {
	for {
		select {
		case <-f.wanted:
			f.gather(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// pulseSource is a process whose pulse the feed follows. Only [Feed.gather] uses its fields.
type pulseSource struct {
	process uint64
	stop    context.CancelFunc
	asked   bool  // the first question has ended
	pulse   pulse // zero: no answer
}

type pulseReport struct {
	source *pulseSource
	pulse  pulse
}

// gather publishes news until nobody uses the feed.
func (f *Feed) gather(ctx context.Context) {
	var listeners sync.WaitGroup
	defer listeners.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sources, reports := map[peer.NodeID]*pulseSource{}, make(chan pulseReport)
	linger := time.NewTicker(newsLinger)
	defer linger.Stop()
	var pause <-chan time.Time
	for changed := false; ; {
		// The pulse of this node changes with the members, so the loop sees them soon.
		alive := f.members.Processes()
		for name, s := range sources {
			if alive[name] != s.process {
				s.stop()
				delete(sources, name)
			}
		}
		for name, process := range alive {
			if sources[name] == nil {
				ctx, stop := context.WithCancel(ctx)
				s := &pulseSource{process: process, stop: stop}
				sources[name] = s
				listeners.Go(func() { f.listen(ctx, name, s, reports) })
			}
		}
		if changed && pause == nil && f.publish(sources) {
			changed, pause = false, time.After(newsPause)
		}
		select {
		case r := <-reports:
			changed = changed || !r.source.asked || !r.pulse.equal(r.source.pulse)
			r.source.asked, r.source.pulse = true, r.pulse
		case <-pause:
			pause = nil
		case <-linger.C:
			if f.restIfUnused() {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// listen reports the pulses of a node until ctx is done.
func (f *Feed) listen(ctx context.Context, node peer.NodeID, s *pulseSource, reports chan<- pulseReport) {
	var seen pulse
	for ctx.Err() == nil {
		var err error
		pause := pulsePause
		if seen, err = f.pulses.next(ctx, node, seen); err != nil && ctx.Err() == nil {
			f.log.Debug("got no pulse", "peer", node, "error", err)
			pause = route.LastRetry
		}
		select {
		case reports <- pulseReport{s, seen}:
		case <-ctx.Done():
		}
		chans.Sleep(ctx, pause)
	}
}

// publish makes news, and reports whether it did. The first news waits for all nodes: otherwise it would
// say that their partitions have no leader.
func (f *Feed) publish(sources map[peer.NodeID]*pulseSource) bool {
	last, _ := f.newest()
	strained := false
	for _, s := range sources {
		if !s.asked && last.Number == 0 {
			return false
		}
		strained = strained || s.pulse.Strained
	}
	news := News{Number: f.published.Count() + 1, Notices: f.notices(f.layouts.Current(), sources)}
	f.mu.Lock()
	f.news, f.strained = news, strained
	f.mu.Unlock()
	f.published.Fire()
	return true
}

// notices says what is wrong.
func (f *Feed) notices(l *layout.Layout, sources map[peer.NodeID]*pulseSource) (notices []string) {
	if l == nil {
		return []string{fmt.Sprintf("Node %s belongs to no cluster yet, or waits for its upgrade.", f.pulses.self)}
	}
	for _, node := range l.Nodes {
		s := sources[node.Name]
		silent := s != nil && s.pulse.Count == 0
		switch {
		case s == nil, !s.asked, silent && f.members.Gone(node.Name): // a node is back when it has answered
			notices = append(notices, fmt.Sprintf("Node %s is down.", node.Name))
		case silent:
			notices = append(notices, fmt.Sprintf("Node %s does not answer.", node.Name))
		case s.pulse.Strained:
			notices = append(notices, fmt.Sprintf("Node %s is overloaded.", node.Name))
		}
	}
	var led []uint32
	for _, s := range sources {
		led = append(led, s.pulse.Leads...)
	}
	var leaderless []string
	for _, p := range l.Partitions {
		if !slices.Contains(led, p.ID) {
			leaderless = append(leaderless, fmt.Sprint(p.ID))
		}
	}
	switch last := len(leaderless) - 1; {
	case last == 0:
		notices = append(notices, fmt.Sprintf("Partition %s has no leader.", leaderless[0]))
	case last > 0:
		notices = append(notices, fmt.Sprintf("Partitions %s and %s have no leader.", strings.Join(leaderless[:last], ", "), leaderless[last]))
	}
	return notices
}

// restIfUnused makes the feed inactive if nobody has used it for a while, and reports whether it did.
func (f *Feed) restIfUnused() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.waiters == 0 && time.Since(f.used) >= newsLinger {
		f.active, f.news, f.strained = false, News{}, false
	}
	return !f.active
}
