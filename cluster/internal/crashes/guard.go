package crashes

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/partition/leader"
)

// Config is what a guard needs.
type Config struct {
	Node    string
	Process uint64
	Program string
	FS      vfs.FS
	Dir     string // the locked data directory
	Log     *slog.Logger
	// Dev makes the guard suspect nothing, because debuggers and hot reloaders kill processes all the time.
	Dev bool
	// Reserve keeps suspected activities, and those that run at most once, away from this node until leave is
	// called. ok is false while they are still there.
	Reserve func(wasHeld bool) (leave func(), ok bool)
	// Connected reports whether a Go worker with the code of a subject is connected.
	Connected func(Subject) bool
}

// Guard decides whether code may run. It is safe for concurrent use.
type Guard struct {
	cfg   Config
	notes *notes
	died  bool // the previous process did not stop

	hasCases atomic.Bool
	changed  chan struct{} // capacity 1: wakes [Guard.Run]
	stage    chan struct{} // capacity 1: taken by the suspect that runs
	waiting  atomic.Int32  // turns that wait for the stage

	mu       sync.Mutex // guards the fields below
	ledger   ledger
	alone    map[Subject]note // the suspects that run
	released bool             // leaders should try their held instances again
}

// The pace of suspects.
const (
	// A suspect waits before it runs, longer after each death. Meanwhile its leader stores its messages, lost
	// messages come again, and dead nodes return with their notes. Known suspects go before other instances of
	// their name, and guilty ones go last.
	firstWait, longestWait = 500 * time.Millisecond, 2 * time.Second
	nameWait               = 2500 * time.Millisecond
	guiltyWait             = 5 * time.Second

	// Up to maxWaiting turns wait for the stage, each up to stageTimeout. Others come again later.
	maxWaiting   = 4
	stageTimeout = 250 * time.Millisecond
	// longestStage is how long a suspect keeps others waiting. Its code may never return.
	longestStage = 5 * time.Second
	// aftermath is how long a suspect stays on the stage after its code has returned. A goroutine that it has
	// started may still panic.
	aftermath = 50 * time.Millisecond

	// An instance with one death runs like any other if it has not had the stage within briefSuspicion, or does
	// not ask within staleSuspicion. There may be many, and all may be slow.
	briefSuspicion, staleSuspicion = 15 * time.Second, 10 * time.Minute

	// A name is healthy after nameSuccesses of its instances have run alone, or after it has run for healthyAfter.
	nameSuccesses = 8
	healthyAfter  = 10 * time.Second
	// partSuccesses is the most operations that one run can have had.
	partSuccesses = 64
)

// Watches reports whether [Guard.Begin] has anything to do. It costs two atomic loads.
func (g *Guard) Watches() bool { return g != nil && (g.hasCases.Load() || g.notes.wanted.Load()) }

// Knows reports whether there is evidence against an instance or its name. It does not block.
func (g *Guard) Knows(s Subject) bool {
	if g == nil || !g.hasCases.Load() {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.ContainsFunc([]*dossier{g.ledger.cases[s], g.ledger.cases[s.name()]}, func(d *dossier) bool {
		return d != nil && (d.guilty || slices.ContainsFunc(d.Entries, isOpen))
	})
}

// Ticket allows one run. Call End when the code has returned.
type Ticket struct {
	alone bool
	guard *Guard
	run   Run
	noted noted
	leave func() // the stage and the node
}

// Begin asks whether code may run. It may wait for other suspects. Errors: [leader.ErrEndsProcess], those of ctx, and
// for a turn [leader.ErrSuspect]. The refusal of a query is also [leader.ErrNoHandler].
func (g *Guard) Begin(ctx context.Context, r Run) (Ticket, error) {
	if !g.Watches() {
		return Ticket{}, nil
	}
	n, err := g.admit(r)
	if err != nil {
		return Ticket{}, err
	}
	t := Ticket{guard: g, run: r, alone: n.Alone}
	if n.Alone {
		if t.leave, err = g.isolate(ctx, n); err != nil {
			return Ticket{}, err
		}
		if n, err = g.admit(r); err != nil { // the suspect before it may have ended a process
			t.leave()
			return Ticket{}, err
		}
		g.mu.Lock()
		g.alone[r.Subject] = n
		g.mu.Unlock()
	}
	if !r.Elsewhere {
		t.noted = g.notes.write(n)
	}
	return t, nil
}

// admit decides how code may run now.
func (g *Guard) admit(r Run) (note, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	n, now := note{Run: r}, time.Now()
	own, name := g.ledger.cases[r.Subject], g.ledger.cases[r.name()]
	if r.Kind == Preflight {
		name = nil
	}
	if d := g.holder(r); d != nil {
		if r.Kind == Query {
			return n, fmt.Errorf("%w now: %w", leader.ErrNoHandler, g.refusal(d, r.Hub))
		}
		return n, g.refusal(d, r.Hub)
	}
	var ready time.Time
	if name != nil {
		name.asked, n.NameTry = cmp.Or(name.asked, now), name.guilty
		if n.Alone = name.guilty || name.deaths() >= nameDeaths; n.Alone {
			ready = name.asked.Add(nameWait)
		}
	}
	if own != nil {
		if own.asked.IsZero() || own.execution != r.Execution && own.successes == 0 {
			own.asked, own.execution = now, r.Execution
		}
		if n.Try = own.guilty; own.isSuspect(now) {
			wait := min(firstWait<<min(len(own.Entries)-1, 2), longestWait)
			if n.Try && n.NameTry && !own.retried() {
				wait = guiltyWait
			}
			n.Alone, ready = true, own.asked.Add(wait)
		}
	}
	if r.Kind == Turn && now.Before(ready) {
		return n, leader.ErrSuspect
	}
	return n, nil
}

// holder returns the case because of which a run is refused, or nil. Call with mu held.
func (g *Guard) holder(r Run) *dossier {
	if r.Kind == Query { // it replays the same code
		turn := r
		turn.Kind, turn.Query = Turn, ""
		if d := g.holder(turn); d != nil {
			return d
		}
	}
	own, name := g.ledger.cases[r.Subject], g.ledger.cases[r.name()]
	switch {
	case own != nil && own.retried():
	case own != nil && own.held && own.lastAlone().Execution == r.Execution: // the ID may have been used again
		return own
	case name != nil && name.held:
		return name
	}
	return nil
}

func (d *dossier) isSuspect(now time.Time) bool {
	brief := now.Sub(d.asked) < briefSuspicion && now.Sub(d.last().At) < staleSuspicion
	return d.guilty || d.retried() || d.deaths() > 1 || d.deaths() == 1 && brief
}

// refusal says why a case holds code of a task hub. It names no instance of another one.
func (g *Guard) refusal(d *dossier, hub history.TaskHub) error {
	last, next := d.lastAlone(), d.nextTry().Format(time.RFC3339)
	if !d.isName() {
		code := d.Code()
		if last.Operation != "" {
			code = fmt.Sprintf("operation %q of %s", last.Operation, code)
		}
		return fmt.Errorf("%w: %s was running when %d processes ended, the last one on %s; it is tried again at %s",
			leader.ErrEndsProcess, code, d.count(anyEntry), last.Where, next)
	}
	var examples []string
	for _, e := range slices.Backward(d.Entries) {
		if id := fmt.Sprintf("%q", e.Instance); e.Alone && e.Hub == hub && len(examples) < heldToHoldName && !slices.Contains(examples, id) {
			examples = append(examples, id)
		}
	}
	which := "several instances"
	if len(examples) > 0 {
		which += " (" + strings.Join(examples, ", ") + ")"
	}
	return fmt.Errorf("%w: %s has ended processes in %s, so all its instances wait; one is tried again at %s", leader.ErrEndsProcess, d.Code(), which, next)
}

// isolate waits until a suspect can run apart from all others.
func (g *Guard) isolate(ctx context.Context, n note) (leave func(), err error) {
	if n.Elsewhere {
		return g.takeStage(ctx, n.Run)
	}
	leaveNode, ok := g.cfg.Reserve(n.Try || n.NameTry)
	for ; !ok; leaveNode, ok = g.cfg.Reserve(n.Try || n.NameTry) {
		if n.Kind == Turn {
			return nil, leader.ErrSuspect
		}
		if !chans.Sleep(ctx, stageTimeout) {
			return nil, ctx.Err()
		}
	}
	leaveStage, err := g.takeStage(ctx, n.Run)
	if err != nil {
		leaveNode()
		return nil, err
	}
	return func() {
		leaveStage()
		leaveNode()
	}, nil
}

// takeStage waits until no other suspect runs on this node.
func (g *Guard) takeStage(ctx context.Context, r Run) (leave func(), err error) {
	var timeout <-chan time.Time
	if r.Kind == Turn { // it takes a place of its leader meanwhile
		defer g.waiting.Add(-1)
		if g.waiting.Add(1) > maxWaiting {
			return nil, leader.ErrSuspect
		}
		timeout = time.After(stageTimeout)
	}
	select {
	case g.stage <- struct{}{}:
	case <-timeout:
		return nil, leader.ErrSuspect
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	free := sync.OnceFunc(func() { <-g.stage })
	overdue := time.AfterFunc(longestStage, free)
	return func() {
		overdue.Stop()
		free()
	}, nil
}

// End ends a run. For a suspect it takes a moment, and the result must not be used before.
func (t Ticket) End(o Outcome) {
	g := t.guard
	if g == nil {
		return
	}
	if !t.alone {
		g.notes.eraseSoon(t.noted)
	} else {
		if !t.run.Elsewhere {
			time.Sleep(aftermath) // see there
		}
		g.notes.erase(t.noted)
		defer t.leave()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.alone {
		delete(g.alone, t.run.Subject)
	}
	if o == Unknown {
		return
	}
	before := g.ledger.version
	own, name := g.ledger.cases[t.run.Subject], g.ledger.cases[t.run.name()]
	if name != nil && name.isName() {
		g.creditName(name, t.alone, own != nil && own.retried())
	}
	if own != nil && !own.asked.IsZero() { // otherwise the run began before the last death was known
		if own.successes++; o == Survived || own.successes >= partSuccesses {
			g.ledger.raise(own, closed, anyEntry)
			g.excuseName(name, own.Subject)
		}
	}
	if g.ledger.version != before {
		g.judge()
	}
}

// creditName counts a success for a name. Call with mu held.
func (g *Guard) creditName(name *dossier, alone, retried bool) {
	if name.held {
		if retried { // the cause may be gone, so the others get their try
			g.ledger.add(name.Subject, newRetry())
		}
		return
	}
	if alone && time.Since(name.asked) < nameWait && !retried {
		return // an innocent suspect; the guilty ones may not have run yet
	}
	if alone {
		name.successes++
	}
	switch healthy := name.successes >= nameSuccesses || !name.asked.IsZero() && time.Since(name.asked) > healthyAfter; {
	case healthy && name.guilty:
		g.ledger.raise(name, closed, anyEntry)
	case healthy && slices.ContainsFunc(name.Entries, isOpen):
		g.ledger.raise(name, eased, isOpen)
	case alone && !name.guilty:
		g.ledger.raise(name, eased, wasAlone)
	}
}

func newRetry() entry { return entry{ID: rand.Text(), At: time.Now(), Retry: true} }

// Lost reports that another process has ended while it ran code for this node. id identifies the process, and
// where names it. Lost reports whether the run needs a new ticket before it is repeated. It does not block.
func (g *Guard) Lost(r Run, id, where string) (suspect bool) {
	if g == nil {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	n := g.alone[r.Subject]
	n.Run, n.Process = r, id
	g.accuse(n, where)
	g.judge()
	own, name := g.ledger.cases[r.Subject], g.ledger.cases[r.name()]
	return n.Alone || own != nil && own.deaths() > 0 || name != nil && name.deaths() >= nameDeaths
}

// accuse enters the death of a process in the cases of a run. Call with mu held.
func (g *Guard) accuse(n note, where string) {
	if g.cfg.Dev {
		return
	}
	e := entry{
		ID: n.Process, At: time.Now(), Where: where, Alone: n.Alone, Try: n.Try,
		Hub: n.Hub, Instance: n.Instance, Execution: n.Execution, Operation: n.Operation,
	}
	g.ledger.add(n.Subject, e)
	if n.Kind != Preflight && (!n.Try || n.NameTry) { // a known culprit says nothing new about its name
		e.Try = n.NameTry
		g.ledger.add(n.name(), e)
	}
	level := slog.LevelDebug // there may be thousands
	if n.Alone {
		level = slog.LevelWarn
	}
	g.cfg.Log.Log(context.Background(), level, "a process ended while it ran a suspect", "where", where, "taskhub", string(n.Hub), "instance", string(n.Instance), "code", n.Code())
}

// judge draws the conclusions after a change. Call with mu held.
func (g *Guard) judge() {
	before := g.ledger.version
	held, released := g.ledger.judge(time.Now())
	for _, d := range held {
		message, last := "quarantined code that ends the process", d.lastAlone()
		if d.isName() {
			message = "quarantined all instances of code that ends the process"
		}
		g.cfg.Log.Error(message, "taskhub", string(last.Hub), "instance", string(last.Instance), "code", d.Code(),
			"operation", last.Operation, "deaths", d.count(anyEntry), "next-try", d.nextTry())
	}
	g.released = g.released || released
	g.hasCases.Store(len(g.ledger.cases) > 0)
	if len(g.ledger.cases) > 0 || g.ledger.version != before {
		g.Wake()
	}
}

// Retry gives an instance a try, even if its name is held. Only the instance, name and version of s count.
func (g *Guard) Retry(s Subject) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, held := range g.holding(s) {
		g.ledger.add(held, newRetry())
	}
	g.released = true
	g.judge()
	g.Wake()
}

// HoldsQuery reports whether a query of an instance is held. s is as for [Guard.Retry].
func (g *Guard) HoldsQuery(s Subject) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.ContainsFunc(g.holding(s), func(held Subject) bool { return held.Kind == Query })
}

// holding returns the subjects of an instance that are guilty, or whose name is. Call with mu held.
func (g *Guard) holding(of Subject) (all []Subject) {
	for s, d := range g.ledger.cases {
		ofName := s.isName() && s.Name == of.Name && s.Version == of.Version && (s.Hub == "" || s.Hub == of.Hub)
		if d.guilty && (ofName || s.Hub == of.Hub && s.Instance == of.Instance) {
			if s.Hub, s.Instance = of.Hub, of.Instance; !slices.Contains(all, s) {
				all = append(all, s)
			}
		}
	}
	return all
}

// Held returns up to limit subjects that are guilty in this program or on workers: names first, then the oldest.
func (g *Guard) Held(limit int) []Subject {
	g.mu.Lock()
	defer g.mu.Unlock()
	var all []*dossier
	for _, d := range g.ledger.cases {
		if d.guilty && (d.Program == g.cfg.Program || d.Program == Workers || d.WorkerCode() != "" && g.cfg.Connected(d.Subject)) {
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b *dossier) int {
		return cmp.Or(min(len(a.Instance), 1)-min(len(b.Instance), 1), a.Entries[0].At.Compare(b.Entries[0].At), cmp.Compare(a.Instance, b.Instance))
	})
	subjects := make([]Subject, min(len(all), limit))
	for i := range subjects {
		subjects[i] = all[i].Subject
	}
	return subjects
}
