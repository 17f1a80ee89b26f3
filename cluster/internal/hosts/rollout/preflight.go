package rollout

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/suspects"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/replay"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

const (
	// retryPause follows a check that did not finish, and recheckPause one that found differences: the instances may
	// end meanwhile. restFactor makes both longer, by this multiple of the time that the check took.
	retryPause   = time.Second
	recheckPause = 10 * time.Second
	restFactor   = 9
	// tellTimeout is how long a worker may take for its verdicts.
	tellTimeout = 5 * time.Second
)

// Source reads one task hub.
type Source interface {
	replay.Source
	replay.StateSource
}

// WithSchedules is [replay.WithSchedules]. All names of one round of checks share the result.
func WithSchedules(s Source) Source {
	return struct {
		replay.Source
		replay.StateSource
	}{replay.WithSchedules(s), s}
}

// PreflightConfig is what a [Preflight] needs of its node.
type PreflightConfig struct {
	// Workers returns the Go workers of this node, the oldest first. Call calls one of them.
	Workers func() []history.Worker
	Call    func(ctx context.Context, w *history.Worker, method workerconn.Method, body []byte) ([]byte, error)
	Source  func(history.TaskHub) Source
	Index   *Index
	Warden  *suspects.TurnWarden
	Log     *slog.Logger
}

// Preflight checks the names that the Go workers of this node withhold. One copy of a release is checked for all. A
// release needs no check for a name that it runs on any node, or has run last. Otherwise one instance that does not
// fit would stop all others of its name whenever the workers restart. It is safe for concurrent use.
type Preflight struct {
	cfg     PreflightConfig
	changed chan struct{} // capacity 1
}

// release is a program in a task hub.
type release struct {
	hub  history.TaskHub
	code string
}

// NewPreflight returns a preflight that does nothing until [Preflight.Run].
func NewPreflight(cfg PreflightConfig) *Preflight {
	return &Preflight{cfg: cfg, changed: make(chan struct{}, 1)}
}

// WorkersChanged is called after the index has seen a change. It does not block.
func (p *Preflight) WorkersChanged() {
	chans.Signal(p.changed)
}

// Run has a goroutine for each release that withholds names, until ctx is done.
func (p *Preflight) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	checks := make(map[release]*releaseCheck)
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.changed:
		}
		waiting := make(map[release][]history.Worker)
		for _, w := range p.cfg.Workers() {
			if of := (release{w.Hub, w.Go.Code}); len(w.Go.Withheld) > 0 && !w.Go.Stopping {
				waiting[of] = append(waiting[of], w)
			}
		}
		turns := make(map[history.TaskHub]chan struct{})
		for of, c := range checks {
			if turns[of.hub] = c.turn; waiting[of] == nil {
				c.stop()
				delete(checks, of)
			}
		}
		for of, copies := range waiting {
			if turns[of.hub] == nil {
				turns[of.hub] = make(chan struct{}, 1)
			}
			if checks[of] == nil {
				ctx, stop := context.WithCancel(ctx)
				c := &releaseCheck{
					cfg: &p.cfg, release: of, stop: stop, turn: turns[of.hub], news: make(chan []history.Worker, 1),
					verdicts: make(map[string]workerwire.Verdict), final: make(map[string]bool),
				}
				checks[of] = c
				running.Go(func() { c.run(ctx) })
			}
			checks[of].offer(copies)
		}
	}
}

// releaseCheck checks one release.
type releaseCheck struct {
	cfg *PreflightConfig
	release
	stop context.CancelFunc
	turn chan struct{}         // capacity 1: taken by the release of the task hub that is checked now
	news chan []history.Worker // capacity 1: the copies that withhold names now

	// Only run uses these.
	copies   []history.Worker
	verdicts map[string]workerwire.Verdict
	final    map[string]bool // names that are not checked again
	failures int             // checks that did not finish; the next one uses another copy
}

// offer replaces the list that run has not taken. Only one goroutine calls it.
func (c *releaseCheck) offer(copies []history.Worker) {
	select {
	case <-c.news:
	default:
	}
	c.news <- copies
}

func (c *releaseCheck) run(ctx context.Context) {
	turn := c.turn // nil during a pause
	var pause, tellAgain <-chan time.Time
	for {
		var myTurn chan struct{}
		if len(c.unchecked()) > 0 {
			myTurn = turn
		}
		select {
		case <-ctx.Done():
			return
		case c.copies = <-c.news:
		case <-tellAgain:
		case <-pause:
			turn = c.turn
		case myTurn <- struct{}{}:
			began, rest := time.Now(), recheckPause
			if err := c.checkAll(ctx); err != nil && ctx.Err() == nil {
				c.cfg.Log.Warn("could not finish the preflight of a worker; trying again", "taskhub", string(c.hub), "error", err)
				rest = retryPause
				c.failures++
			}
			<-c.turn
			turn, pause = nil, time.After(rest+restFactor*time.Since(began))
		}
		if !c.tell(ctx) {
			tellAgain = time.After(retryPause)
		}
	}
}

// unchecked returns the names that need a check. It passes those that the release runs elsewhere.
func (c *releaseCheck) unchecked() []string {
	names := make(map[string]bool)
	for _, w := range c.copies {
		for name := range w.Go.Withheld {
			if c.cfg.Index.RanLast(history.WorkOf(c.hub, name, ""), c.code) {
				c.verdicts[name], c.final[name] = workerwire.Verdict{}, true
			}
			if !c.final[name] {
				names[name] = true
			}
		}
	}
	if len(c.verdicts) > maxNames { // its workers keep making up names
		clear(c.verdicts)
		clear(c.final)
	}
	return slices.Sorted(maps.Keys(names))
}

// checkAll checks the names that need it, once.
func (c *releaseCheck) checkAll(ctx context.Context) error {
	var errs []error // one unreadable history must not hold up other names
	w, source := &c.copies[c.failures%len(c.copies)], WithSchedules(c.cfg.Source(c.hub))
	for _, name := range c.unchecked() {
		if c.cfg.Index.RanLast(history.WorkOf(c.hub, name, ""), c.code) { // another node was faster
			continue
		}
		switch found, err := c.guardedCheck(ctx, source, w, name); {
		case errors.Is(err, contract.ErrEndsProcess):
			c.verdicts[name] = workerwire.Verdict{Reason: "the check is " + err.Error()}
		case err != nil:
			errs = append(errs, err)
		default:
			// After code that is stuck, each further check would leak goroutines.
			c.verdicts[name], c.final[name] = found.verdict(name), found.instances == 0 || found.stuck
		}
	}
	return errors.Join(errs...)
}

// guardedCheck checks a name, unless that has ended the processes of other copies.
func (c *releaseCheck) guardedCheck(ctx context.Context, source Source, w *history.Worker, name string) (*findings, error) {
	check := &nameCheck{cfg: c.cfg, worker: w, source: source}
	return &check.found, c.cfg.Warden.Preflight(ctx, suspects.Host{GoWorker: w}, c.hub, name, func() error {
		return check.run(ctx, history.WorkOf(c.hub, name, ""))
	})
}

// tell gives each copy the verdicts that it lacks, and reports whether all have taken them.
func (c *releaseCheck) tell(ctx context.Context) bool {
	select {
	case c.copies = <-c.news:
	default:
	}
	c.unchecked()
	ctx, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	var calls sync.WaitGroup
	errs := make([]error, len(c.copies))
	for i := range c.copies {
		w, news := &c.copies[i], make(map[string]workerwire.Verdict)
		for name, reason := range w.Go.Withheld {
			if v, ok := c.verdicts[name]; ok && v.Reason != reason {
				news[name] = v
			}
		}
		if len(news) > 0 {
			calls.Go(func() { _, errs[i] = call[struct{}](ctx, c.cfg, w, workerwire.CallVerdicts, news) })
		}
	}
	calls.Wait()
	err := errors.Join(errs...)
	if err != nil {
		c.cfg.Log.Debug("could not tell a worker the outcome of its preflight", "taskhub", string(c.hub), "error", err)
	}
	return err == nil
}
