package cluster

import (
	"context"
	"crypto/rand"
	"errors"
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
	hub, release := n.cfg.TaskHub, releaseOfProgram(programOf(n.cfg))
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
		DeclareQueue: func(ctx context.Context, name string, limits history.QueueLimits) error {
			_, err := n.ChangeQueue(ctx, hub, history.QueueChange{Queue: name, Declared: &limits}, leader.RequestIdentity{ID: rand.Text(), Sent: time.Now()})
			return err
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
	canary := n.layouts.Hub(hub).Canary
	counts := func(release string) bool { return release != canary.Release && !n.isWithdrawn(hub, release) }
	switch old := n.layouts.Current().FormatLevel < schedule.Level; {
	case !counts(c.Release), old && s.Exists():
		return a, nil
	case old:
		c.Action, c.Release = schedule.Create, ""
		_, err := n.sendToSchedule(ctx, signal, s, c)
		if a.Changed = err == nil; errors.Is(err, leader.ErrExists) {
			err = nil
		}
		return a, err
	}
	c.Gone = slices.DeleteFunc(slices.Clone(s.Releases), func(release string) bool { return counts(release) && n.mayRun(hub, release) })
	if !s.Heeds(c) {
		return a, nil
	}
	return n.sendToSchedule(ctx, signal, s, c)
}

// mayRun reports whether a node or a Go worker of a task hub has a release, or whether that is not known yet.
func (n *Node) mayRun(hub history.TaskHub, release string) bool {
	return !n.members.AllInformed() || releaseOfProgram(programOf(n.cfg)) == release || slices.Contains(n.connectedReleases(hub), release) ||
		slices.ContainsFunc(n.members.Others(), func(m Member) bool { return releaseOfProgram(n.members.ProgramOf(m.Name)) == release })
}

// differingSchedules returns the schedules of a task hub that do not do what their code declares.
func (n *Node) differingSchedules(ctx context.Context, hub history.TaskHub) ([]history.Trouble, error) {
	return n.diagnosis.schedules.Troubles(hub, func(cursor string) (map[history.InstanceID]history.Payload, string, error) {
		list, err := n.Entities(ctx, EntitiesQuery{Hub: hub, Prefix: schedule.EntityID(""), State: true, Limit: maxEntitiesPage, Token: cursor})
		states := make(map[history.InstanceID]history.Payload)
		for _, e := range list.Entities {
			states[e.Ref.ID] = e.State
		}
		return states, list.Token, err
	})
}
