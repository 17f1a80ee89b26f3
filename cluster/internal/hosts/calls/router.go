package calls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/leader"
)

// Config is what a router needs of its node. No function may block.
type Config struct {
	// Hosts returns the nodes and Go workers that are there.
	Hosts func() []Host
	// BoundAs returns work under the name of the function that runs it.
	BoundAs func(history.Work) history.Work
	Canary  func(history.TaskHub) history.Canary
	// Withdrawn reports whether the workers of a release get no work. It may be nil.
	Withdrawn func(hub history.TaskHub, release string) bool
	// KeepsRuns reports whether the work of a release must wait for it; see kept.go.
	KeepsRuns func(hub history.TaskHub, release string) bool
	// InSDK reports whether a worker of another SDK asks for some work.
	InSDK func(history.Work) bool
	// Wake tells the leaders that attempts may have room now.
	Wake func()
	// Forgot is called when code is not remembered any more. Runs may have waited for its fields. It may be nil.
	Forgot func()
	Log    *slog.Logger
	// Dev waits for no worker that has ended, because a hot reloader replaces it.
	Dev bool
	// Self is the name of the node.
	Self string
	// Load and Store read and replace the node's [File]. Store may block.
	Load  func() ([]byte, error)
	Store func([]byte) error
	// Ctx ends with the node.
	Ctx context.Context
}

// Router is a [leader.Dispatcher] that keeps attempts with fitting releases. It is safe for concurrent use.
type Router struct {
	// Dispatcher is set before the first attempt.
	leader.Dispatcher
	cfg Config

	indexing  sync.Mutex // held while index is replaced; guards stopTimer and namesakes
	index     atomic.Pointer[index]
	stopTimer func() bool
	namesakes map[uint64]bool // the releases of which the log has warned

	// unseen stands for the code that an earlier process of the node has known. It has left when this one began.
	unseen    code
	planWakes sync.Once // for the calls that wait for unseen

	hasKept atomic.Bool // a call may wait for its home, without the dispatcher knowing

	drops       dropLog
	childChecks allowance
	unsaved     chan struct{} // capacity 1
}

// New returns a router that knows only what the previous process has stored, until [Router.Changed].
func New(cfg Config) *Router {
	r := &Router{cfg: cfg, stopTimer: func() bool { return false }, unseen: code{left: time.Now()}, unsaved: make(chan struct{}, 1)}
	r.index.Store(&index{})
	if err := r.load(); err != nil {
		cfg.Log.Warn("could not read which releases of your code the node has known", "error", err)
	}
	return r
}

// NeedsCaller reports whether a leader must note which release has called an activity.
func (r *Router) NeedsCaller(hub history.TaskHub, name string) bool {
	a := r.index.Load().find(r.cfg.BoundAs(history.Work{Hub: hub, Kind: history.ActivityWork, Name: name}))
	return a != nil && a.several || r.cfg.Canary(hub).IsSet()
}

// callOf returns false if there is nothing to choose.
func (r *Router) callOf(work history.Work, options *history.TaskOptions, home string) (c call, choose bool) {
	x := r.index.Load()
	if c.activity = x.find(r.cfg.BoundAs(work)); c.activity == nil {
		return c, false
	}
	c.canary = r.cfg.Canary(work.Hub)
	barsCanary := c.canary.IsSet() && c.canary.Percent == 0
	if r.IsKept(work, options, home) {
		c.home = home
		r.hasKept.Store(true)
	}
	if !c.several && c.home == "" && !barsCanary && (options == nil || options.Caller == 0) {
		return c, false
	}
	c.options = cmp.Or(options, &history.TaskOptions{})
	c.caller = x.byID[c.options.Caller]
	if i := slices.IndexFunc(c.binders, func(b binder) bool { return b.id == c.options.Caller }); i >= 0 {
		c.sent = &c.binders[i]
	}
	if c.early = c.options.Caller != 0 && c.sent == nil && !r.cfg.Dev && r.unseen.isExpected(c.canary); c.early {
		r.planWakes.Do(r.wakeAfterStart)
	}
	if c.mixed && c.knowsType() {
		c.compare(c.sent.read())
	}
	return c, c.several || c.home != "" || c.early || barsCanary || c.canary.IsSet() && c.sent != nil
}

func (r *Router) wakeAfterStart() {
	for _, grace := range [...]time.Duration{lostGrace, canaryGrace} {
		time.AfterFunc(grace-time.Since(r.unseen.left), r.cfg.Wake)
	}
}

// Dispatch implements [leader.Dispatcher].
func (r *Router) Dispatch(task contract.ActivityTask) bool {
	c, choose := r.callOf(task.Work(), task.Options, task.Home)
	if !choose {
		taken := r.Dispatcher.Dispatch(task)
		if taken && c.activity != nil && !c.mixed {
			r.checkDrop(&c, c.binders[0], &task)
		}
		return taken
	}
	if c.needsInput() {
		c.read(task.Input)
		if c.options.Caller != 0 || !r.cfg.InSDK(history.WorkOf(task.Attempt.Hub, task.Orchestrator, "")) {
			c.orchestrator = task.Orchestrator
		}
		c.last.Store(c.options.Caller, c.sample)
	}
	ch := c.choose()
	for _, code := range ch.inOrder(&task) {
		if task.Options = only(code, c.options); !r.Dispatcher.Dispatch(task) {
			continue
		}
		// Without a label, any that the choice has stands for the one that has got it: their fit is the same.
		if codes := ch.codes(); len(codes) > 0 {
			got := slices.IndexFunc(c.binders, func(b binder) bool { return b.Code == cmp.Or(code, codes[0]) })
			r.checkDrop(&c, c.binders[got], &task)
		}
		if c.needsInput() && c.heldBack.Swap(false) {
			r.cfg.Wake()
		}
		return true
	}
	return false
}

// inOrder returns the labels to try for an attempt; "" stands for all code. Every second attempt prefers other releases,
// because one of them may be repaired. After an unread input or a crash, all have the same chance.
func (ch choice) inOrder(task *contract.ActivityTask) []string {
	switch {
	case ch.isFree():
		return []string{""}
	case task.Unread || task.Suspicion > 0:
		return shuffled(ch.codes())
	case task.Number%2 == 0:
		return slices.Concat(shuffled(ch.others), shuffled(ch.first))
	}
	return slices.Concat(shuffled(ch.first), shuffled(ch.others))
}

func shuffled(codes []string) []string {
	rand.Shuffle(len(codes), func(i, j int) { codes[i], codes[j] = codes[j], codes[i] })
	return codes
}

// only returns options that only some code can meet.
func only(code string, options *history.TaskOptions) *history.TaskOptions {
	if code == "" {
		return options
	}
	narrow := *options
	narrow.Nodes = map[string]string{history.CodeLabel: code}
	maps.Copy(narrow.Nodes, options.Nodes)
	return &narrow
}

// guess returns the choice for a queue, by the input that its caller has sent last.
func (c *call) guess() choice {
	if last, ok := c.last.Load(c.options.Caller); ok {
		c.sample = last.(sample)
	}
	return c.choose()
}

// HasRoom implements [leader.Dispatcher]. A guess never denies room to a single attempt: only that can correct it.
func (r *Router) HasRoom(work history.Work, options *history.TaskOptions, attempts int) bool {
	c, choose := r.callOf(work, options, homeIn(options))
	switch {
	case !choose:
		return r.Dispatcher.HasRoom(work, options, attempts)
	case r.hasRoomIn(c.guess(), work, c.options, attempts):
		return true
	case !c.needsInput():
		return false
	}
	c.heldBack.Store(true)
	c.sample = sample{} // the one that leaves out the least
	return attempts == 1 && r.hasRoomIn(c.choose(), work, c.options, 1)
}

func (r *Router) hasRoomIn(ch choice, work history.Work, options *history.TaskOptions, attempts int) bool {
	if ch.isFree() {
		return r.Dispatcher.HasRoom(work, options, attempts)
	}
	return slices.ContainsFunc(ch.codes(), func(code string) bool {
		return r.Dispatcher.HasRoom(work, only(code, options), attempts)
	})
}

// Obstacle implements [leader.Dispatcher].
func (r *Router) Obstacle(work history.Work, options *history.TaskOptions) error {
	ch := choice{all: true}
	c, choose := r.callOf(work, options, homeIn(options))
	if choose {
		ch, options = c.guess(), c.options
	}
	if ch.isFree() {
		return r.Dispatcher.Obstacle(work, options)
	}
	var busy error
	for _, code := range slices.Sorted(slices.Values(ch.codes())) {
		if err := r.Dispatcher.Obstacle(work, only(code, options)); err == nil {
			return nil
		} else if !errors.Is(err, leader.ErrNoNode) {
			busy = cmp.Or(busy, err)
		}
	}
	switch {
	case busy != nil && !ch.all:
		return fmt.Errorf("%w; other releases do not get it, because of its input or a canary", busy)
	case busy != nil:
		return busy
	case slices.ContainsFunc(slices.Collect(maps.Keys(options.Nodes)), isOwnLabel): // a suspect asks about one node
		return leader.ErrNoNode
	case ch.barred != "":
		return noNode(reason.OnlyCanary.With(ch.barred))
	case c.home != "":
		return noNode(reason.KeptForRelease.With(c.home))
	}
	return c.whyAwaited()
}

func noNode(why reason.Reason) error {
	return why.Mark(fmt.Errorf("%w: %s", leader.ErrNoNode, why.Text()))
}

// whyAwaited names the releases that have left, and suit a call best. A node that has just started may know none.
func (c *call) whyAwaited() error {
	best, releases, withdrawn := canary, []string(nil), ""
	for i, b := range c.binders {
		r := c.rankOf(i)
		if b.left.IsZero() || b.Release == "" || !b.hasLabels(c.options) || r > best {
			continue
		}
		if r < best {
			best, releases, withdrawn = r, nil, ""
		}
		if b.withdrawn {
			withdrawn = b.Release
		} else {
			releases = append(releases, b.Release)
		}
	}
	if len(releases) == 0 && withdrawn != "" {
		if slices.ContainsFunc(c.binders, func(b binder) bool { return b.left.IsZero() }) {
			return noNode(reason.KeptForRelease.With(withdrawn))
		}
		return noNode(reason.Withdrawn.With(withdrawn))
	}
	if slices.Sort(releases); len(releases) == 0 {
		return reason.ActivityReleaseAway.With().Mark(errAwaited)
	}
	why := reason.ActivityReleaseAway.With(history.Shorten(strings.Join(slices.Compact(releases), " or "), maxReleasesBytes))
	return why.Mark(errors.New(why.Text()))
}

// maxReleasesBytes bounds the names of releases in a reason.
const maxReleasesBytes = 200

var errAwaited = errors.New("it waits for the release that has called it, which may come back; other releases do not get it yet")
