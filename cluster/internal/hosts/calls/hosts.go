package calls

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/fields"
	"github.com/reprise-run/reprise/internal/workerwire"
)

const (
	// lostGrace is how long code that has vanished keeps its calls. It may only have lost its node.
	lostGrace = workerwire.ClaimGrace
	// canaryGrace is that time during a canary. The runs of a release wait as long.
	canaryGrace = time.Minute
	// awaited is how long work waits for the restart of code whose last process has ended, instead of losing a field.
	// That covers a pod that needs a new machine, or the longest back-off after a crash.
	awaited = 5 * time.Minute
	// remembered is how long code is known after it has gone.
	remembered = 30 * 24 * time.Hour
	// maxGone bounds the code that is remembered.
	maxGone = 64
)

// Host is a node or a Go worker.
type Host struct {
	Node string          // empty for a worker
	Hub  history.TaskHub // empty for a node
	// Code is its [history.CodeLabel]. Release is its [history.GoWorker.ShortProgram], or empty if that is not known.
	Code, Release string
	Labels        map[string]string
	// The names are sorted, and without those of the cluster's own code and of package builtin, which would make
	// strangers kin. They include those that wait for preflight.
	Activities, Orchestrators []string
	Entities                  []string `json:",omitempty"` // only those that have passed preflight
	Inputs                    history.Inputs
	Stopping                  bool
}

// code stands for a node, or for all workers of a task hub that have the same code and labels. It does not change.
type code struct {
	Host
	id   uint64    // as in [history.Episode].Release
	left time.Time // since when it takes no work; zero: it does
	gone time.Time // since when it has no process; zero: it has one
	// final is set if it will not come back: its node runs other code, or a hot reloader replaces it.
	final bool
	// retired is set if it is not awaited any more, and its service is not down. Then it only says what its calls have sent.
	retired bool
	// withdrawn is set if only calls wait for it whose input is not safe without it. If moved is set, none does.
	withdrawn, moved bool
}

func (h *Host) key() codeKey { return codeKey{h.Hub, h.Node, h.Code, history.DescribeLabels(h.Labels)} }

func (h *Host) binds(orchestrator string) bool {
	if builtin.Is(orchestrator) {
		return builtin.Binds(orchestrator, h.Orchestrators, h.Activities)
	}
	_, found := slices.BinarySearch(h.Orchestrators, orchestrator)
	return found
}

type codeKey struct {
	hub                history.TaskHub
	node, code, labels string
}

// isExpected reports whether code takes work, or may soon do so again.
func (c *code) isExpected(canary history.Canary) bool {
	if c.withdrawn {
		return false
	}
	return c.left.IsZero() || !c.Stopping && time.Since(c.left) < lostGrace || canary.IsSet() && time.Since(c.left) < canaryGrace
}

// mayRestart reports whether code takes no work, but is worth a wait if the input is not safe without it.
func (c *code) mayRestart() bool {
	return !c.left.IsZero() && !c.final && !c.moved && (c.gone.IsZero() || time.Since(c.gone) < awaited)
}

// isKin reports whether two releases are of the same service.
func (c *code) isKin(other *code) bool { return slices.ContainsFunc(c.Orchestrators, other.binds) }

// hasLabels ignores the label with which a suspect asks for one node: that must not change its release.
func (c *code) hasLabels(options *history.TaskOptions) bool {
	for key, want := range options.Nodes {
		if has, ok := c.Labels[key]; (!ok || has != want) && !isOwnLabel(key) {
			return false
		}
	}
	return true
}

func isOwnLabel(key string) bool { return strings.HasPrefix(key, "\x00") }

// index says who binds each activity. Its maps do not change.
type index struct {
	codes      map[codeKey]*code
	byID       map[uint64]*code
	activities map[activityKey]*activity
	several    bool                     // of any activity
	encrypts   map[history.TaskHub]bool // see [encryptingHubs]
	// withMessages has the orchestrators of the code that declares fields of messages.
	withMessages map[string]bool
	newFields    sync.Map // the answers of [Router.NewFields], by [reader]
}

type activityKey struct {
	hub  history.TaskHub // empty: each one whose workers do not bind the name
	name string
}

// activity has the code that binds a name, or has done so lately.
type activity struct {
	binders []binder
	// several is set if they are not all of one release, and mixed if their input types differ.
	several, mixed bool

	checks allowance
	// last has, by caller, the last [sample] that had to decide. A leader asks for room without one.
	last sync.Map
	// heldBack is set if a leader has got no room because of a sample, and so must hear of the next one.
	heldBack atomic.Bool
}

type binder struct {
	*code
	input string // the description of its type; empty: it was left out, see [fields.Bounded]
	read  func() fields.Value
}

// Changed is called after nodes or Go workers have come, gone or changed, before the dispatcher hears of new ones.
func (r *Router) Changed() {
	r.indexing.Lock()
	before, codes, now := r.index.Load(), make(map[codeKey]*code), time.Now()
	hosts := r.cfg.Hosts()
	r.warnOfNamesakes(hosts)
	for _, h := range hosts {
		key, c := h.key(), &code{Host: h, id: rollout.ReleaseID(h.Code), final: r.cfg.Dev}
		if known := before.codes[key]; h.Stopping && known != nil && known.Stopping {
			c.left = known.left
		} else if h.Stopping {
			c.left = now
		}
		if codes[key] == nil || !h.Stopping {
			codes[key] = c
		}
	}
	for _, c := range r.stillKnown(before, codes, now) {
		codes[c.key()] = c
	}
	for _, c := range codes {
		c.withdrawn = !c.left.IsZero() && r.cfg.Withdrawn != nil && r.cfg.Withdrawn(c.Hub, c.Release)
		c.moved = c.withdrawn && !r.cfg.KeepsRuns(c.Hub, c.Release)
	}
	x := newIndex(codes)
	r.index.Store(x)
	r.planChange(codes)
	r.indexing.Unlock()
	r.saveSoon()
	if len(codes) < len(before.codes) && r.cfg.Forgot != nil {
		r.cfg.Forgot()
	}
	if before.several || x.several || r.hasKept.Load() {
		r.cfg.Wake()
	}
}

// stillKnown returns the code that has gone, and is not forgotten yet.
func (r *Router) stillKnown(before *index, present map[codeKey]*code, now time.Time) (known []*code) {
	here := slices.Collect(maps.Values(present))
	for key, last := range before.codes {
		if present[key] != nil {
			continue
		}
		c := *last
		if c.gone.IsZero() {
			c.gone, c.left = now, cmp.Or(c.left, now)
		}
		if c.final || c.Node != "" && slices.ContainsFunc(here, func(h *code) bool { return h.Node == c.Node }) {
			c.final, c.Stopping = true, true
		}
		serves := func(h *code) bool { return (h.Hub == c.Hub || h.Hub == "" || c.Hub == "") && h.isKin(&c) }
		age := now.Sub(c.gone)
		c.retired = age >= awaited && (c.final || len(c.Orchestrators) == 0 || slices.ContainsFunc(here, serves))
		if age < remembered {
			known = append(known, &c)
		}
	}
	slices.SortFunc(known, func(a, b *code) int {
		if a.retired == b.retired {
			return b.gone.Compare(a.gone)
		} else if a.retired {
			return 1
		}
		return -1
	})
	return known[:min(len(known), maxGone)]
}

// planChange calls [Router.Changed] when the next wait for code ends. Call with indexing held.
func (r *Router) planChange(codes map[codeKey]*code) {
	var waits []time.Duration
	for _, c := range codes {
		for _, end := range [...]time.Time{c.left.Add(lostGrace), c.left.Add(canaryGrace), c.gone.Add(awaited), c.gone.Add(remembered)} {
			if wait := time.Until(end); wait > 0 {
				waits = append(waits, wait)
			}
		}
	}
	if r.stopTimer(); len(waits) > 0 && r.cfg.Ctx.Err() == nil {
		r.stopTimer = time.AfterFunc(slices.Min(waits), r.Changed).Stop
	}
}

func newIndex(codes map[codeKey]*code) *index {
	x := &index{codes: codes, byID: make(map[uint64]*code), activities: make(map[activityKey]*activity), withMessages: make(map[string]bool)}
	x.encrypts = encryptingHubs(slices.Collect(maps.Values(codes)))
	for _, c := range codes {
		for _, name := range c.Orchestrators {
			x.withMessages[name] = x.withMessages[name] || len(c.Inputs.Messages) > 0
		}
		if x.byID[c.id] = c; c.retired {
			continue
		}
		for _, name := range c.Activities {
			key, input := activityKey{c.Hub, name}, c.Inputs.Activities[name]
			if x.activities[key] == nil {
				x.activities[key] = &activity{}
			}
			x.activities[key].add(binder{c, input, sync.OnceValue(func() fields.Value { return fields.Read(input) })})
		}
	}
	for key, a := range x.activities {
		if ofNodes := x.activities[activityKey{name: key.name}]; key.hub != "" && ofNodes != nil {
			a.add(ofNodes.binders...)
		}
		x.several = x.several || a.several
	}
	return x
}

func (a *activity) add(more ...binder) {
	for _, b := range more {
		a.binders = append(a.binders, b)
		a.several, a.mixed = a.several || b.id != a.binders[0].id, a.mixed || b.input != a.binders[0].input
	}
}

// find returns nil if no Go code binds an activity.
func (x *index) find(work history.Work) *activity {
	if a := x.activities[activityKey{work.Hub, work.Name}]; a != nil {
		return a
	}
	return x.activities[activityKey{name: work.Name}]
}
