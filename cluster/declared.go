package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/declared"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/schedule"
)

// declareSchedules declares the queues and schedules of the program, until the node stops.
func (n *Node) declareSchedules(ctx context.Context) {
	hub, release := n.cfg.TaskHub, releaseOfProgram(n.code.build)
	declared.New(declared.Hub{
		Release: release,
		Get: func(ctx context.Context, name string) (schedule.View, bool, error) {
			known, err := n.Schedule(ctx, hub, name)
			if errors.Is(err, leader.ErrNotFound) {
				return known, false, nil
			}
			return known, err == nil, err
		},
		Declare: func(ctx context.Context, spec schedule.Spec) (bool, error) {
			who := leader.RequestIdentity{ID: rand.Text(), Sent: time.Now()}
			a, err := n.ChangeSchedule(ctx, hub, spec.Name, schedule.Command{Action: schedule.Declare, Spec: &spec, Release: release}, who)
			return a.Changed, err
		},
		Ready: func() bool { return len(n.code.withheld()) == 0 },
		DeclareQueue: func(ctx context.Context, d history.QueueDeclaration) (bool, error) {
			return n.DeclareQueue(ctx, hub, d, leader.RequestIdentity{ID: rand.Text(), Sent: time.Now()})
		},
		QueuesDeclared: sync.OnceFunc(func() { close(n.queuesDeclared) }),
		Final:          func(err error) bool { return errors.Is(err, leader.ErrInvalid) },
		Reachable:      func() bool { return n.layouts.Current() != nil },
	}, n.code.registry, n.log).Follow(ctx)
}

func releaseOfProgram(program string) string {
	return (&history.GoWorker{Program: program}).ShortProgram()
}

// declareSchedule is [Node.ChangeSchedule] for a declaration. Only a node knows which releases run.
func (n *Node) declareSchedule(ctx context.Context, signal leader.SignalRequest, s *schedule.State, c schedule.Command) (schedule.Answer, error) {
	hub := signal.Entity.Hub
	a, _ := s.Answer(c.Request) // it is empty unless the request is repeated
	switch old := n.layouts.Current().FormatLevel < schedule.Level; {
	case !n.mayDeclare(hub, c.Release), old && s.Exists():
		return a, nil
	case old:
		c.Action, c.Release = schedule.Create, ""
		_, err := n.sendToSchedule(ctx, signal, s, c)
		if a.Changed = err == nil; errors.Is(err, leader.ErrExists) {
			err = nil
		}
		return a, err
	}
	if c.Gone = n.goneReleases(hub, s.Releases); !s.Heeds(c) {
		return a, nil
	}
	return n.sendToSchedule(ctx, signal, s, c)
}

// DeclareQueue gives a queue the limits of a program, unless those of another release count. It reports whether the
// cluster tells releases apart, so that the program must declare the queue again later. Errors: as for [Node.ChangeQueue].
func (n *Node) DeclareQueue(ctx context.Context, hub history.TaskHub, d history.QueueDeclaration, who leader.RequestIdentity) (follows bool, _ error) {
	if err := n.router.AwaitLayout(ctx); err != nil {
		return false, err
	}
	if len(d.Release) > maxDeclarerBytes {
		return false, fmt.Errorf("%w: the name of the release has more than %d bytes", leader.ErrInvalid, maxDeclarerBytes)
	}
	change := history.QueueChange{Queue: d.Queue, Declared: &d.Limits}
	if follows = d.Release != "" && n.layouts.FormatLevel() >= history.DeclarersLevel; follows {
		q, err := n.Queue(ctx, hub, history.QueueQuery{Queue: d.Queue, Max: 1})
		if err != nil && !errors.Is(err, leader.ErrNotFound) {
			return true, err
		}
		switch gone := n.goneReleases(hub, q.Declarers.Heard); {
		case d.Again && (q.Declared == nil || q.Declarers.Counts == d.Release): // an operator has deleted it, or nothing is new
			return true, nil
		case n.mayDeclare(hub, d.Release) && q.Declarers.YieldsTo(d.Release, gone):
			// If this overwrites the release of a concurrent declaration, that one comes again.
			change.Declarers = new(q.Declarers.After(d.Release, gone))
		case q.Declared != nil: // otherwise even a canary declares it, because its starts need the queue
			return true, nil
		}
	} else if d.Again {
		return false, nil
	}
	_, err := n.ChangeQueue(ctx, hub, change, who)
	if err == nil && d.Again {
		n.log.Info("gave a queue the limits of another release", "taskhub", string(hub), "queue", d.Queue, "program", d.Release)
	}
	return follows, err
}

// maxDeclarerBytes bounds what a release adds to the row of a queue.
const maxDeclarerBytes = 256

// mayDeclare reports whether the declarations of a release can count.
func (n *Node) mayDeclare(hub history.TaskHub, release string) bool {
	return release != n.layouts.Hub(hub).Canary.Release && !n.isWithdrawn(hub, release)
}

// goneReleases returns those of the releases whose declarations count no more.
func (n *Node) goneReleases(hub history.TaskHub, all []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(release string) bool { return n.mayDeclare(hub, release) && n.mayRun(hub, release) })
}

// mayRun reports whether a node or a Go worker of a task hub has a release, or whether that is not known yet.
func (n *Node) mayRun(hub history.TaskHub, release string) bool {
	return !n.members.AllInformed() || releaseOfProgram(n.code.build) == release || slices.Contains(n.connectedReleases(hub), release) ||
		slices.ContainsFunc(n.members.Others(), func(m Member) bool { return releaseOfProgram(n.members.ProgramOf(m.Name)) == release })
}

// differingSchedules returns the schedules of a task hub that do not do what their code declares.
func (n *Node) differingSchedules(ctx context.Context, hub history.TaskHub) ([]history.Trouble, error) {
	return n.differing.Troubles(hub, func(cursor string) (map[history.InstanceID]history.Payload, string, error) {
		list, err := n.Entities(ctx, EntitiesQuery{Hub: hub, Prefix: schedule.EntityID(""), State: true, Limit: maxEntitiesPage, Token: cursor})
		states := make(map[history.InstanceID]history.Payload)
		for _, e := range list.Entities {
			states[e.Ref.ID] = e.State
		}
		return states, list.Token, err
	})
}
