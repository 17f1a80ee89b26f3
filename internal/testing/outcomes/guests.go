//go:build long

package outcomes

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http/httptest"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// A guest is a worker in TypeScript or Python; see docs/internals/host.md. It has an interpreter of its own, and needs real
// processes and real time. The generator, the callers, the services and the judge are those of Go.

const (
	// NodeRole is the role of testcluster that [RunGuests] needs. Its function is [RunNode].
	NodeRole = "outcomes"
	// guestStagger adds to stagger, so that the programs meet several blows.
	guestStagger = 80 * time.Millisecond
	// shortGrace is for quick seeds: the undo of a step waits that long if its guest has died. No service is that slow.
	shortGrace = 10 * time.Second
	// guestPatience is the time in which a program must end, or a process start or end, also on a busy machine.
	guestPatience = 3 * time.Minute
)

var (
	// guestKinds and guestOptions are what the interpreters of guests know. The packages park the code of a Hasty or a Handler
	// as a forgotten await.
	guestKinds = features{Charge, Mail, Check, Book, Peek, Signal, Sleep, Event, Update, Fail, Continue, Silence,
		Sequence, Parallel, Race, Saga, Child, FanIn, Select, Fallback, Background}
	guestOptions = features{Local, AtMostOnce, Retry, Timeout, ScheduleToStart, ScheduleToClose, Within, Heartbeat, Limited, Queued,
		Chained, Dated, Caught, NoUndo, LocalUndo, Forgotten, Impatient, TakenBack, Scoped, Shielded, Unavailable, BrokenOff, Garbled,
		Declined, DeclinedLater, Busy, AnswerLost, Hangs, Slow, Stubborn, UndoFails, UndoLost}
	// processFates are in each case of guests, and callerFates in some.
	processFates = features{Crash, CrashNode, Stop}
	callerFates  = features{Cancel, Terminate, Suspend, Read}
)

// GuestCase returns the case of a seed, with only the features that guests know. A guest runs far fewer seeds than Go, so
// two of three have all kinds of steps, and the first of these also has all options and cancellations.
func GuestCase(seed int) Case {
	known := slices.Concat(guestKinds, guestOptions, processFates, callerFates, features{Careless})
	with := processFates
	switch seed % 3 {
	case 1:
		with = slices.Concat(with, guestKinds, guestOptions, features{Cancel})
	case 2:
		with = slices.Concat(with, guestKinds)
	}
	without := slices.DeleteFunc(allFeatures(), func(f Feature) bool { return slices.Contains(known, f) })
	return NewGenerator(seed, with, without).Case()
}

// RunNode runs a node without code.
func RunNode() { testcluster.RunNode(func(*reprise.Registry) {}) }

// blow is a fate that hits a real process.
type blow struct {
	fate      Feature
	hostAlone bool
}

func (b blow) String() string {
	if b.hostAlone {
		return "CrashHost"
	}
	return string(b.fate)
}

// blowsOf returns the blows of a seed in their order. If a guest dies together with its node, its attempts count as running
// for up to 50 seconds. So every third seed is quick: it kills the node last, when both guests are back.
func blowsOf(seed int) (all []blow, nodeLast bool) {
	all = []blow{{Crash, false}, {Crash, true}, {Stop, false}, {Crash, seed%2 == 0}, {CrashNode, false}}
	mixed := all
	if nodeLast = seed%3 == 1; nodeLast {
		mixed = all[:len(all)-1]
	}
	rand.New(rand.NewPCG(uint64(seed), 1)).Shuffle(len(mixed), func(i, j int) { mixed[i], mixed[j] = mixed[j], mixed[i] })
	return all, nodeLast
}

// guests is what a trial with real processes has besides. It is safe for concurrent use.
type guests struct {
	*trial
	cluster  *testcluster.Cluster
	command  func(settings string) *exec.Cmd
	dir      string // has the logs
	services *httptest.Server
	nodeLast bool
	grace    time.Duration

	mu       sync.Mutex // guards the fields below
	left     []blow     // one that has struck is zero
	struck   []string   // their names
	last     time.Time  // when the last one has
	programs map[*process]*guest
	calls    map[string]*abortable // by the ID that the guest has chosen
}

// RunGuests runs a case on three node processes and two guests. command returns the program of a guest, which gets
// [guestSettings] as JSON. The seed orders the blows. RunGuests also returns the names of those that have struck.
func RunGuests(t *testing.T, c Case, seed int, command func(settings string) *exec.Cmd) (result Result, struck []string) {
	ctx, cancel := context.WithCancel(t.Context())
	r := &trial{world: &world{t: t, ctx: ctx, with: c.With, planned: make(chan struct{}, 1)}, orders: map[string]*order{}, patience: guestPatience}
	r.log = slog.New(slog.DiscardHandler)
	g := &guests{trial: r, command: command, dir: t.ArtifactDir(), programs: map[*process]*guest{}, calls: map[string]*abortable{}}
	g.grace = reprise.DefaultGrace
	if g.left, g.nodeLast = blowsOf(seed); g.nodeLast {
		g.grace = shortGrace
	}
	r.guests = g
	for _, p := range c.Programs {
		o := newOrder(r, p)
		r.orders[o.name] = o
	}
	defer r.endProcesses()
	defer cancel()
	g.prepare()
	r.spawn(g.watch)
	var running sync.WaitGroup
	for _, o := range r.orders {
		running.Go(func() {
			g.awaitTurn(o.program.Number)
			o.run()
		})
	}
	running.Wait()
	for _, name := range slices.Sorted(maps.Keys(r.orders)) {
		r.orders[name].addTo(&result)
	}
	slices.SortStableFunc(result.Problems, func(a, b Problem) int { return len(a.features) - len(b.features) })
	g.mu.Lock()
	defer g.mu.Unlock()
	return result, slices.Clone(g.struck)
}

// prepare starts the services, the nodes and the guests.
func (g *guests) prepare() {
	must := func(err error) {
		if err != nil {
			g.t.Fatal(err)
		}
	}
	g.services = httptest.NewServer(g.handler())
	g.t.Cleanup(g.services.Close)
	ctx, cancel := context.WithTimeout(g.ctx, guestPatience)
	defer cancel()
	var err error
	g.cluster, err = testcluster.Start(ctx, testcluster.Config{Dir: g.dir, Nodes: nodeCount, Partitions: nodeCount, Role: NodeRole})
	must(err)
	g.t.Cleanup(g.cluster.Close)
	for _, n := range g.cluster.Nodes {
		g.nodes = append(g.nodes, &host{name: n.Name()})
	}
	g.workers = []*host{{name: "w1"}, {name: "w2"}}
	g.client, err = client.Dial(g.cluster.APIAddrs(), client.WithPatience(guestPatience))
	must(err)
	g.t.Cleanup(func() { must(g.client.Close()) })
	g.startAll()
	must(g.cluster.Ready(ctx))
	for _, q := range queues {
		must(g.client.Queues().Declare(ctx, q.Name(), q.Limits()))
	}
}

// strike lets a fate hit a process, if a blow of its kind is left. Later blows wait for later programs.
func (g *guests) strike(f Fate, p *process, program int) {
	if f.Do == CrashNode && g.sparesNode() {
		return
	}
	g.mu.Lock()
	reach := min(len(g.left), 1+program*2*len(g.left)/programsPerCase)
	i := slices.IndexFunc(g.left[:reach], func(b blow) bool { return b.fate == f.Do })
	if i < 0 || p.dead() || !g.programs[p].isReady() || g.programs[p].doomed {
		g.mu.Unlock()
		return
	}
	b := g.left[i]
	g.left[i], g.struck, g.last = blow{}, append(g.struck, b.String()), time.Now()
	g.programs[p].doomed, g.programs[p].hostAlone = f.Do != CrashNode, b.hostAlone
	g.mu.Unlock()
	switch f.Do {
	case Crash:
		g.crash(p, Crash)
	case CrashNode:
		g.crash(g.processOf(g.nodes[f.N%nodeCount]), CrashNode)
	case Stop:
		g.spawn(func() { g.restart(Stop, p.host) })
	}
}

// sparesNode reports whether a quick seed still waits for a blow to a guest, or for its return.
func (g *guests) sparesNode() bool {
	aGuestIsDown := slices.ContainsFunc(g.troublesSince(time.Now()), func(t trouble) bool { return t.fate == Crash || t.fate == Stop })
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.nodeLast && (len(g.struck) < len(g.left)-1 || aGuestIsDown || len(g.struck) < len(g.left) && time.Since(g.last) < lag)
}

// awaitTurn delays the start of a program. The last ones wait a while for the turn of the node, so that its death meets work.
func (g *guests) awaitTurn(program int) {
	time.Sleep(time.Duration(program) * guestStagger)
	for end := time.Now().Add(3 * downtime); program >= programsPerCase*3/4 && g.sparesNode() && time.Now().Before(end); {
		time.Sleep(lag / 10)
	}
}

// watch reports parked runs, and terminates them so that the case ends. It also notes each change of a leader as a trouble,
// because a busy machine causes some that no fate has asked for.
func (g *guests) watch() {
	epochs := map[uint32]uint64{}
	for before := time.Now(); pause(g.ctx, lag/2); {
		asked := time.Now()
		d, err := g.client.Cluster(g.ctx)
		moved := err != nil
		for _, p := range d.Partitions {
			known, ok := epochs[p.ID]
			moved, epochs[p.ID] = moved || p.Leader == "" || ok && p.Epoch > known, max(known, p.Epoch)
		}
		if moved {
			g.world.mu.Lock()
			g.troubles = append(g.troubles, &trouble{fate: Isolate, host: "a leader", from: before, to: time.Now()})
			g.world.mu.Unlock()
		}
		before = asked
		g.findParked()
	}
}

func (g *guests) findParked() {
	for in, err := range g.client.List(g.ctx, client.Filter{WaitsFor: history.WaitsForCode.String()}) {
		if err != nil {
			return // the next round asks again, and a run that stays parked does not end
		}
		if in, err = g.client.Status(g.ctx, in.ID); err != nil || in.Parked == "" || reason.Read(reason.Unbound, in.Parked).Code.OfWorkers() {
			continue // both guests can be down at once
		}
		for _, o := range g.orders {
			if _, _, ids := o.ledger.read(); slices.Contains(ids, in.ID) {
				o.complain(runsEnd, "%s is parked: %s", in.ID, in.Parked)
				o.tolerate("terminate the parked run", g.client.Terminate(g.ctx, in.ID, nil))
			}
		}
	}
}

// assumeCancellation makes up for what a guest cannot ask: whether the scope of a step that has succeeded was canceled.
func (e *evidence) assumeCancellation() {
	for _, r := range e.runs {
		for _, saw := range r.seen {
			saw.Canceled = saw.Canceled || slices.Contains(e.met, Cancel)
		}
	}
}

// messages checks each acknowledged event of a program that has no repairs.
func (j judge) messages() {
	root := j.runs[j.root]
	for path, sent := range j.raised {
		if j.steps[path].Do != Event || root.seen == nil || j.unreported(root, path) {
			continue
		}
		least, most := 1, 1
		if saw := root.seen[path]; saw != nil && saw.Receipt == sent[0].value {
			least, most = 0, 0
		} else if j.steps[path].has(Garbled) { // only a wait skips the two before it
			most = 3
		}
		waiting := slices.DeleteFunc(slices.Clone(root.Untaken), func(u history.Untaken) bool { return u.Name != path || u.Skipped != "" })
		if len(waiting) < least || len(waiting) > most {
			j.complain(messageCountsOnce, "%s was acknowledged; %s saw %+v, and has not taken %v", sent[0].value, j.root, root.seen[path], root.Untaken)
		}
	}
}
