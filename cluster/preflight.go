package cluster

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/crashes"
	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/cluster/internal/rollout"
	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/private"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/internal/replay"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/schedule"
)

// The pauses of preflight.
const (
	// preflightRetry follows a check that could not read the cluster.
	preflightRetry = time.Second
	// preflightRecheck follows a check that found mismatches: the instances may end meanwhile.
	preflightRecheck = 10 * time.Second
	// preflightRestFactor makes both longer, by this multiple of the time that the check took.
	preflightRestFactor = 9
	// preflightPatience is how long a check waits for a leader. It is longer than a failover.
	preflightPatience = 4 * time.Second
)

// preflight withholds the orchestrators and entities of a new program until their instances fit; see
// [Config].Preflight. Only its own goroutine uses it.
type preflight struct {
	node    *Node
	program string   // as [nodeRecord].Checked has it
	left    []string // the names that are still to be checked
}

// preflightNames returns the orchestrators of a registry, and its entities as "@name".
func preflightNames(registry *reprise.Registry) []string {
	names := registry.Orchestrators()
	for _, entity := range registry.Entities() {
		names = append(names, "@"+entity)
	}
	return names
}

// newPreflight withholds the code with the given names. It returns nil if no check is needed.
//
// A program that has passed here is not checked again. Otherwise, after a restart of all nodes, one
// instance that does not fit would stop all others of its name.
func (n *Node) newPreflight(names []string) *preflight {
	if !n.cfg.Preflight {
		return nil
	}
	p := &preflight{node: n, program: local.CodeID(n.code.build, n.code.hash()), left: names}
	if n.code.build != "" && n.data.Record().Checked == p.program {
		n.log.Info("skipped preflight, because this program has passed it on this node before")
		return nil
	}
	for _, name := range names {
		n.code.withhold(name, reason.BeingChecked)
	}
	return p
}

// run checks names until none is left, or ctx is done.
func (p *preflight) run(ctx context.Context) {
	n := p.node
	for n.Ready(ctx) == nil {
		began, pause := time.Now(), preflightRecheck
		if err := p.checkAll(ctx); err != nil && ctx.Err() == nil {
			n.log.Warn("could not finish preflight; trying again", "error", err)
			pause = preflightRetry
		}
		if len(p.left) == 0 {
			return
		}
		if !chans.Sleep(ctx, pause+preflightRestFactor*time.Since(began)) {
			return
		}
	}
}

// checkAll checks the names that are left, once.
func (p *preflight) checkAll(ctx context.Context) error {
	n := p.node
	ctx = route.LimitSearch(ctx, preflightPatience)
	source, err := n.allHistories(ctx)
	if err != nil {
		return err
	}
	var errs []error // one unreadable history must not hold up other names
	for _, name := range slices.Clone(p.left) {
		switch report, err := p.guardedCheck(ctx, source, name); {
		case errors.Is(err, leader.ErrEndsProcess):
			n.code.withhold(name, "the check is "+err.Error())
		case err != nil:
			errs = append(errs, err)
		case report.WouldPark > 0:
			p.fail(name, report)
		default:
			errs = append(errs, p.pass(name, report))
		}
	}
	return errors.Join(errs...)
}

// guardedCheck checks a name, unless that has ended the processes before this one.
func (p *preflight) guardedCheck(ctx context.Context, source rollout.Source, name string) (replay.Report, error) {
	ticket, err := p.node.code.guard.Begin(ctx, crashes.Run{Subject: crashes.Subject{Program: p.program, Kind: crashes.Preflight, Name: name}})
	if err != nil {
		return replay.Report{}, err
	}
	report, err := p.check(ctx, source, name)
	ticket.End(crashes.OutcomeOf(err))
	return report, err
}

func (p *preflight) check(ctx context.Context, source rollout.Source, name string) (report replay.Report, err error) {
	if entity, ok := strings.CutPrefix(name, "@"); ok && slices.Contains(p.node.code.registry.Entities(), entity) {
		err = report.CheckStates(ctx, source, p.node.code.registry, entity)
		return report, err
	}
	return replay.Check(ctx, source, p.node.code.registry, name)
}

// pass lets the node run a name.
func (p *preflight) pass(name string, report replay.Report) error {
	n := p.node
	// The last name makes the node ready. Store that first, so that it is still ready after a crash.
	if len(n.code.withheld()) == 1 {
		if err := n.data.Update(func(r *local.Record) { r.Checked = p.program }); err != nil {
			return err
		}
	}
	p.stopChecking(name)
	n.code.release(name)
	n.log.Info("preflight passed", "name", name, "instances", report.Instances+report.Entities)
	n.announce()
	for _, l := range n.replicas.Leaders() {
		l.BindingsChanged()
	}
	return nil
}

// fail says why the node still withholds a name.
func (p *preflight) fail(name string, report replay.Report) {
	n := p.node
	// Probes need no identity, so their reason has no data of instances.
	reason := fmt.Sprintf("it would park %d of its open instances", report.WouldPark)
	message := "preflight failed, so this node does not run the orchestrator"
	if strings.HasPrefix(name, "@") {
		reason = fmt.Sprintf("it cannot decode %d of its states", report.WouldPark)
		message = "preflight failed, so this node does not run the entity"
	}
	if _, ok := schedule.NameOf(report.Mismatches[0].Example); ok {
		reason = rollout.LacksScheduledVersion
	}
	if e, ok := errors.AsType[*history.NondeterminismError](report.Mismatches[0].Err); ok {
		reason += ", at " + e.Site
	}
	summary := reason
	reason += "; the log of the node has the differences"
	if n.code.withheld()[name] != reason {
		for _, m := range report.Mismatches {
			n.log.Error(message, "name", name, "version", m.Version,
				"instances", m.Instances, "parked-already", m.Parked, "taskhub", m.TaskHub, "example", m.Example, "reason", summary,
				private.MismatchAttr(m.Err.Error()), "help", history.BadReleaseRecipe)
		}
	}
	n.code.withhold(name, reason)
	if slices.ContainsFunc(report.Mismatches, func(m replay.Mismatch) bool { return errors.Is(m.Err, replay.ErrStuck) }) {
		p.stopChecking(name) // each further check would leak goroutines
	}
}

func (p *preflight) stopChecking(name string) {
	p.left = slices.DeleteFunc(p.left, func(other string) bool { return other == name })
}

// histories returns what preflight reads of a task hub.
func (n *Node) histories(hub history.TaskHub) rollout.Source {
	return allHubs{n, []TaskHub{{Name: hub}}}
}

// allHistories returns what preflight reads of all task hubs, with the runs that their schedules will start.
func (n *Node) allHistories(ctx context.Context) (rollout.Source, error) {
	hubs, err := n.TaskHubs(ctx)
	if err != nil {
		return nil, err
	}
	return rollout.WithSchedules(allHubs{n, hubs}), nil
}

// allHubs implements [replay.Source], [replay.ScheduleSource] and [replay.StateSource] for all task hubs.
type allHubs struct {
	node *Node
	hubs []TaskHub
}

// errListsIncomplete: see [InstancesList].Incomplete.
var errListsIncomplete = errors.New("the cluster still lists the orchestrations of an older release")

func (s allHubs) List(ctx context.Context, f history.Filter) iter.Seq2[replay.Instance, error] {
	return func(yield func(replay.Instance, error) bool) {
		for _, hub := range s.hubs {
			if hub.Name == "" { // no task hub, but the default settings
				continue
			}
			q := InstancesQuery{Hub: hub.Name, Filter: f, Limit: 1000}
			for more := true; more; more = q.Cursor != "" {
				page, err := s.node.Instances(ctx, q)
				if err == nil && page.Incomplete {
					err = errListsIncomplete
				}
				if err != nil {
					yield(replay.Instance{}, err)
					return
				}
				for _, in := range page.Instances {
					id := engine.Identity{Hub: hub.Name, Instance: in.Ref.ID, Execution: in.Execution}
					if !yield(replay.Instance{Identity: id, Name: in.Name, Version: in.Version, Causes: in.Causes, OnWorker: in.OnWorker}, nil) {
						return
					}
				}
				q.Cursor = page.Cursor
			}
		}
	}
}

// History ends early if the execution that replays it outgrows the node's memory.
func (s allHubs) History(ctx context.Context, in replay.Instance) iter.Seq2[history.Event, error] {
	return func(yield func(history.Event, error) bool) {
		req := leader.HistoryRequest{Instance: leader.InstanceRef{Hub: in.Hub, ID: in.Instance}, Execution: in.Execution}
		var read longRead
		defer read.give()
		growth := memory.Replay{Heap: s.node.memory.Heap}
		defer growth.Discard()
		for more := true; more; more = req.FromEpisode != 0 {
			page, err := s.node.History(ctx, req)
			if errors.Is(err, leader.ErrNotFound) {
				err = replay.ErrGone
			}
			if err == nil && page.NextEpisode != 0 {
				err = read.take(ctx, s.node.memory.Replays)
			}
			if err != nil {
				yield(history.Event{}, err)
				return
			}
			for _, e := range page.Events {
				if !yield(e, nil) {
					return
				}
			}
			if page.NextEpisode != 0 && !growth.Fits(int64(history.PayloadBytes(page.Events))) {
				s.node.log.Warn("checked only the beginning of a history, because its execution does not fit into memory", "taskhub", in.Hub, "instance", in.Instance)
				return
			}
			req.Execution, req.FromEpisode = page.Execution, page.NextEpisode
		}
	}
}

// Schedules leaves out those whose version is still to come. A program without it takes nothing away.
func (s allHubs) Schedules(ctx context.Context) (map[history.TaskHub][]schedule.Start, error) {
	all := make(map[history.TaskHub][]schedule.Start)
	for _, hub := range s.hubs {
		if hub.Name == "" { // no task hub, but the default settings
			continue
		}
		starts, err := s.node.startingSchedules(ctx, hub.Name)
		if err != nil {
			return nil, err
		}
		known := make(map[history.Work]bool)
		for _, start := range starts {
			work := history.WorkOf(hub.Name, start.Orchestration, start.Version)
			if _, asked := known[work]; !asked && !start.HasRun && start.Version != "" {
				if known[work], err = s.node.knowsVersion(ctx, work); err != nil {
					return nil, err
				}
			}
			if start.HasRun || known[work] {
				all[hub.Name] = append(all[hub.Name], start)
			}
		}
	}
	return all, nil
}

// knowsVersion reports whether a running program or a stored run has the version of an orchestrator.
func (n *Node) knowsVersion(ctx context.Context, work history.Work) (bool, error) {
	bound := slices.Concat(n.members.Versions(), n.code.Versions())
	for _, w := range n.goWorkersOf(work) {
		if !w.Go.Withdrawn {
			bound = append(bound, w.Go.Versions...)
		}
	}
	if slices.Contains(bound, work.Name+"@"+work.Version) {
		return true, nil
	}
	for _, err := range (allHubs{n, []TaskHub{{Name: work.Hub}}}).List(ctx, history.Filter{Name: work.Name, Version: work.Version}) {
		return err == nil, err
	}
	return false, nil
}

func (s allHubs) States(ctx context.Context, name string) iter.Seq2[replay.State, error] {
	return func(yield func(replay.State, error) bool) {
		for _, hub := range s.hubs {
			if hub.Name == "" { // no task hub, but the default settings
				continue
			}
			q := EntitiesQuery{Hub: hub.Name, Prefix: history.EntityID(name, ""), State: true, Limit: maxEntitiesPage}
			for more := true; more; more = q.Token != "" {
				page, err := s.node.Entities(ctx, q)
				if err != nil {
					yield(replay.State{}, err)
					return
				}
				for _, e := range page.Entities {
					if !yield(replay.State{Hub: hub.Name, Entity: e.Ref.ID, Payload: e.State}, nil) {
						return
					}
				}
				q.Token = page.Token
			}
		}
	}
}

func (s allHubs) Causes(ctx context.Context, of replay.State) ([]history.Cause, error) {
	e, err := s.node.Entity(ctx, leader.EntityStatusRequest{Entity: leader.InstanceRef{Hub: of.Hub, ID: of.Entity}})
	return e.Causes, err
}
