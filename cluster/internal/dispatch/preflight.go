package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/cluster/internal/hosts/suspects"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/private"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/internal/replay"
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
	// preflightLeaderTimeout is how long a check waits for a leader. It is longer than a failover.
	preflightLeaderTimeout = 4 * time.Second
)

// preflight withholds the orchestrators and entities of a new program until their instances fit; see
// cluster.Config.Preflight. Only its own goroutine uses it.
type preflight struct {
	hosts   *Hosts
	program string   // as [nodeRecord].Checked has it
	left    []string // the names that are still to be checked
}

// PreflightNames returns the orchestrators of a registry, and its entities as "@name".
func PreflightNames(registry *reprise.Registry) []string {
	names := registry.Orchestrators()
	for _, entity := range registry.Entities() {
		names = append(names, "@"+entity)
	}
	return names
}

// NewPreflight withholds the code with the given names. It returns nil if no check is needed.
//
// A program that has passed here is not checked again. Otherwise, after a restart of all nodes, one
// instance that does not fit would stop all others of its name.
func (h *Hosts) NewPreflight(names []string) *preflight {
	if !h.cfg.Preflight {
		return nil
	}
	p := &preflight{hosts: h, program: local.CodeID(h.code.Build, h.code.Hash()), left: names}
	if h.code.Build != "" && h.data.Record().Checked == p.program {
		h.log.Info("skipped preflight, because this program has passed it on this node before")
		return nil
	}
	for _, name := range names {
		h.code.withhold(name, reason.BeingChecked)
	}
	return p
}

// Run checks names until none is left, or ctx is done.
func (p *preflight) Run(ctx context.Context) {
	h := p.hosts
	for h.cfg.Ready(ctx) == nil {
		began, pause := time.Now(), preflightRecheck
		if err := p.checkAll(ctx); err != nil && ctx.Err() == nil {
			h.log.Warn("could not finish preflight; trying again", "error", err)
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
	h := p.hosts
	ctx = route.LimitSearch(ctx, preflightLeaderTimeout)
	source, err := h.cfg.AllHistories(ctx)
	if err != nil {
		return err
	}
	var errs []error // one unreadable history must not hold up other names
	for _, name := range slices.Clone(p.left) {
		switch report, err := p.guardedCheck(ctx, source, name); {
		case errors.Is(err, contract.ErrEndsProcess):
			h.code.withhold(name, "the check is "+err.Error())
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
func (p *preflight) guardedCheck(ctx context.Context, source rollout.Source, name string) (report replay.Report, err error) {
	err = p.hosts.code.Warden.Preflight(ctx, suspects.Host{}, "", name, func() (err error) {
		report, err = p.check(ctx, source, name)
		return err
	})
	return report, err
}

// check replays the open runs of an orchestrator, or decodes the states of an entity.
func (p *preflight) check(ctx context.Context, source rollout.Source, name string) (report replay.Report, err error) {
	if entity, ok := strings.CutPrefix(name, "@"); ok && slices.Contains(p.hosts.code.Registry.Entities(), entity) {
		err = report.CheckStates(ctx, source, p.hosts.code.Registry, entity)
		return report, err
	}
	return replay.Check(ctx, source, p.hosts.code.Registry, name)
}

// pass lets the node run a name.
func (p *preflight) pass(name string, report replay.Report) error {
	h := p.hosts
	// The last name makes the node ready. Store that first, so that it is still ready after a crash.
	if len(h.code.Withheld()) == 1 {
		if err := h.data.Update(func(r *local.Record) { r.Checked = p.program }); err != nil {
			return err
		}
	}
	p.stopChecking(name)
	h.code.release(name)
	h.log.Info("preflight passed", "name", name, "instances", report.Instances+report.Entities)
	h.cfg.Announce()
	for _, l := range h.replicas.Leaders() {
		l.BindingsChanged()
	}
	return nil
}

// fail says why the node still withholds a name.
func (p *preflight) fail(name string, report replay.Report) {
	h := p.hosts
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
	if h.code.Withheld()[name] != reason {
		for _, m := range report.Mismatches {
			h.log.Error(message, "name", name, "version", m.Version,
				"instances", m.Instances, "parked-already", m.Parked, "taskhub", m.TaskHub, "example", m.Example, "reason", summary,
				private.MismatchAttr(m.Err.Error()), "help", history.BadReleaseRecipe)
		}
	}
	h.code.withhold(name, reason)
	if slices.ContainsFunc(report.Mismatches, func(m replay.Mismatch) bool { return errors.Is(m.Err, replay.ErrStuck) }) {
		p.stopChecking(name) // each further check would leak goroutines
	}
}

func (p *preflight) stopChecking(name string) {
	p.left = slices.DeleteFunc(p.left, func(other string) bool { return other == name })
}
