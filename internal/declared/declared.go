package declared

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/schedule"
)

// Pauses between attempts. They stay short, because starts that need a queue come right after a thaw or an upgrade.
const (
	firstPause   = time.Second
	longestPause = 4 * time.Second
	// warnPause is the time between two warnings about attempts, once the pauses have stopped growing.
	warnPause = time.Minute
	// followPause is the time between two looks at the queues and schedules. With many of them, it is a second for each.
	followPause = 30 * time.Second
)

// Hub is the task hub that gets the queues and schedules.
type Hub struct {
	// Release names the release of the program.
	Release string
	// Get reads a schedule. It is no error if there is none.
	Get func(ctx context.Context, name string) (_ schedule.View, found bool, _ error)
	// Declare declares a schedule, and reports whether that has created or changed it.
	Declare func(context.Context, schedule.Spec) (changed bool, _ error)
	// Ready reports whether the program runs all its code, which preflight may withhold. Nil: it does.
	Ready func() bool
	// DeclareQueue declares a queue, and reports whether that must be repeated.
	DeclareQueue func(context.Context, history.QueueDeclaration) (follows bool, _ error)
	// QueuesDeclared is called when no queue needs another try, perhaps several times. It may be nil.
	QueuesDeclared func()
	// Final reports whether an error of these would come again.
	Final func(error) bool
	// Reachable reports whether there is a cluster. Failures are logged only then.
	Reachable func() bool
}

// Program declares what a registry has, for one process. Only one goroutine may use it at a time.
type Program struct {
	hub       Hub
	registry  *reprise.Registry
	log       *slog.Logger
	schedules []*declaration
	followed  []history.QueueDeclaration // the queues to declare again
}

// New returns a program that has declared nothing yet.
func New(hub Hub, r *reprise.Registry, log *slog.Logger) *Program {
	p := &Program{hub: hub, registry: r, log: log}
	for _, spec := range r.Schedules() {
		p.schedules = append(p.schedules, &declaration{spec: spec})
	}
	return p
}

// Declare declares the queues and schedules once.
func (p *Program) Declare(ctx context.Context) { p.declareAll(ctx, p.registry.Queues(), p.schedules) }

// Follow is [Program.Declare], and then looks at the queues and schedules until ctx is done. A declaration may count later: when a
// newer release is gone, a canary has ended, or an operator has reset the schedule.
func (p *Program) Follow(ctx context.Context) {
	for queues, left := p.registry.Queues(), p.schedules; ; queues = nil {
		if left = p.declareAll(ctx, queues, left); len(left)+len(p.followed) == 0 {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-idle.Of(ctx).After(max(followPause, time.Duration(len(left)+len(p.followed))*time.Second)):
		}
		p.followQueues(ctx)
	}
}

// declareAll tries until it works, because perhaps there is no cluster yet. It returns the schedules that were not refused.
func (p *Program) declareAll(ctx context.Context, queues []reprise.Queue, left []*declaration) (accepted []*declaration) {
	hub, log := p.hub, p.log
	var warned time.Time
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		warn := pause < longestPause || time.Since(warned) >= warnPause
		if warn {
			warned = time.Now()
		}
		if queues = p.declareQueues(ctx, queues, warn); len(queues) == 0 && hub.QueuesDeclared != nil {
			hub.QueuesDeclared()
		}
		var later []*declaration
		for _, s := range left {
			if len(queues) > 0 && history.QueueOfTags(s.spec.Tags) != nil { // an undeclared queue would refuse its runs
				later = append(later, s)
				continue
			}
			switch err := p.declare(ctx, s); {
			case err == nil:
				accepted = append(accepted, s)
			case errors.Is(err, errNotReady):
				later = append(later, s)
			case hub.Final(err):
				log.Error("could not create or change a schedule that the program declares", "schedule", s.spec.Name, "error", err)
			default:
				if warn && ctx.Err() == nil && hub.Reachable() && !s.heard {
					log.Warn("could not create or change a schedule that the program declares yet; trying again", "schedule", s.spec.Name, "error", err)
				}
				later = append(later, s)
			}
		}
		if left = later; len(left) == 0 && len(queues) == 0 || !chans.Sleep(ctx, pause) {
			return accepted
		}
	}
}
