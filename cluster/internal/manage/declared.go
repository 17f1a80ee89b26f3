package manage

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/dispatch"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/declared"
	"github.com/reprise-run/reprise/schedule"
)

// DeclareSchedules declares the queues and schedules of the program, until the node stops.
func (fl *Flow) DeclareSchedules(ctx context.Context) {
	hub, release := fl.taskHub, dispatch.ReleaseOfProgram(fl.code.Build)
	declared.New(declared.Hub{
		Release: release,
		Get: func(ctx context.Context, name string) (schedule.View, bool, error) {
			known, err := fl.Schedule(ctx, hub, name)
			if errors.Is(err, api.ErrNotFound) {
				return known, false, nil
			}
			return known, err == nil, err
		},
		Declare: func(ctx context.Context, spec schedule.Spec) (bool, error) {
			who := api.RequestIdentity{ID: rand.Text(), Sent: time.Now()}
			a, err := fl.ChangeSchedule(ctx, hub, spec.Name, schedule.Command{Action: schedule.Declare, Spec: &spec, Release: release}, who)
			return a.Changed, err
		},
		Ready: func() bool { return len(fl.code.Withheld()) == 0 },
		DeclareQueue: func(ctx context.Context, d history.QueueDeclaration) (bool, error) {
			return fl.DeclareQueue(ctx, hub, d, api.RequestIdentity{ID: rand.Text(), Sent: time.Now()})
		},
		QueuesDeclared: sync.OnceFunc(func() { close(fl.queuesDeclared) }),
		Final:          func(err error) bool { return errors.Is(err, api.ErrInvalid) },
		Reachable:      func() bool { return fl.layouts.Current() != nil },
	}, fl.code.Registry, fl.log).Follow(ctx)
}

// declareSchedule is [Flow.ChangeSchedule] for a declaration. Only a node knows which releases run.
func (fl *Flow) declareSchedule(ctx context.Context, signal api.SignalRequest, s *schedule.State, c schedule.Command) (schedule.Answer, error) {
	hub := signal.Entity.Hub
	a, _ := s.Answer(c.Request) // it is empty unless the request is repeated
	switch old := fl.layouts.Current().FormatLevel < schedule.Level; {
	case !fl.hosts.MayDeclare(hub, c.Release), old && s.Exists():
		return a, nil
	case old:
		c.Action, c.Release = schedule.Create, ""
		_, err := fl.sendToSchedule(ctx, signal, s, c)
		if a.Changed = err == nil; errors.Is(err, api.ErrExists) {
			err = nil
		}
		return a, err
	}
	if c.Gone = fl.hosts.RetiredReleases(hub, s.Releases); !s.Heeds(c) {
		return a, nil
	}
	return fl.sendToSchedule(ctx, signal, s, c)
}

// DeclareQueue gives a queue the limits of a program, unless those of another release count. It reports whether the
// cluster tells releases apart, so that the program must declare the queue again later. Errors: as for [Flow.ChangeQueue].
func (fl *Flow) DeclareQueue(ctx context.Context, hub history.TaskHub, d history.QueueDeclaration, who api.RequestIdentity) (follows bool, _ error) {
	if err := fl.router.AwaitLayout(ctx); err != nil {
		return false, err
	}
	if len(d.Release) > maxDeclarerBytes {
		return false, fmt.Errorf("%w: the name of the release has more than %d bytes", api.ErrInvalid, maxDeclarerBytes)
	}
	for _, name := range d.Orchestrators {
		if err := history.ValidateName(name); err != nil {
			return false, fmt.Errorf("%w: an orchestrator of queue %q: %w", api.ErrInvalid, d.Queue, err)
		}
	}
	change := history.QueueChange{Queue: d.Queue, Declared: &d.Limits}
	if follows = d.Release != "" && fl.layouts.FormatLevel() >= history.DeclarersLevel; follows {
		q, err := fl.Queue(ctx, hub, history.QueueQuery{Queue: d.Queue, Max: 1})
		if err != nil && !errors.Is(err, api.ErrNotFound) {
			return true, err
		}
		switch gone := fl.hosts.RetiredReleases(hub, q.Declarers.Heard); {
		case d.Again && (q.Declared == nil || q.Declarers.Counts == d.Release): // an operator has deleted it, or nothing is new
			return true, nil
		case fl.hosts.MayDeclare(hub, d.Release) && q.Declarers.YieldsTo(d.Release, gone):
			// If this overwrites the release of a concurrent declaration, that one comes again.
			change.Declarers = new(q.Declarers.After(d.Release, gone))
		case q.Declared != nil: // otherwise even a canary declares it, because its starts need the queue
			return true, nil
		}
	} else if d.Again {
		return false, nil
	}
	if fl.layouts.FormatLevel() >= history.SetupLevel && (!follows || change.Declarers != nil) {
		change.Orchestrators = d.Orchestrators // so the cluster still knows them when no worker is connected
	}
	_, err := fl.ChangeQueue(ctx, hub, change, who)
	if err == nil && d.Again {
		fl.log.Info("gave a queue the limits of another release", "taskhub", string(hub), "queue", d.Queue, "program", d.Release)
	}
	return follows, err
}

// maxDeclarerBytes bounds what a release adds to the row of a queue.
const maxDeclarerBytes = 256
