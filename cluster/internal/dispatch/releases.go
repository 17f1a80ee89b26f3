package dispatch

import (
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// ReleaseOfProgram returns the name under which a program declares queues and schedules.
func ReleaseOfProgram(program string) string {
	return (&history.GoWorker{Program: program}).ShortProgram()
}

// MayDeclare reports whether the declarations of a release can count.
func (h *Hosts) MayDeclare(hub history.TaskHub, release string) bool {
	return release != h.layouts.Hub(hub).Canary.Release && !h.IsWithdrawn(hub, release)
}

// RetiredReleases returns those of the releases whose declarations count no more.
func (h *Hosts) RetiredReleases(hub history.TaskHub, all []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(release string) bool { return h.MayDeclare(hub, release) && h.mayRun(hub, release) })
}

// mayRun reports whether a node or a Go worker of a task hub has a release, or whether that is not known yet.
func (h *Hosts) mayRun(hub history.TaskHub, release string) bool {
	return !h.members.AllInformed() || ReleaseOfProgram(h.code.Build) == release || slices.Contains(h.ConnectedReleases(hub), release) ||
		slices.ContainsFunc(h.members.Others(), func(m gossip.Member) bool { return ReleaseOfProgram(h.members.ProgramOf(m.Name)) == release })
}

// ReleaseName returns the name that runs and attempts record for a Go worker, or else for a node. The default program
// of a node, a hash in 32 digits, has none: no list shows it as a release.
func (h *Hosts) ReleaseName(w *history.Worker, node peer.NodeID) string {
	if w != nil {
		return history.ReleaseName(w.Go.Program)
	}
	program := h.cfg.Program
	if node != h.self {
		program = h.members.ProgramOf(node)
	}
	if program == "dev" || program == "reprisetest" { // these only spare a node the hash of its executable
		return ""
	}
	if len(program) == 32 && strings.TrimLeft(program, "0123456789abcdef") == "" {
		return ""
	}
	return history.ReleaseName(program)
}

// ConnectedReleases returns the release of each Go worker of a task hub.
func (h *Hosts) ConnectedReleases(hub history.TaskHub) (all []string) {
	for _, w := range h.Directory.Workers(hub) {
		if w.Go != nil {
			all = append(all, w.Go.ShortProgram())
		}
	}
	return all
}

// IsWithdrawn reports whether an operator has taken all work from a release.
func (h *Hosts) IsWithdrawn(hub history.TaskHub, release string) bool {
	l := h.layouts.Current()
	return l != nil && l.IsWithdrawn(hub, release)
}

// KeepsRuns reports whether the runs of a withdrawn release wait for it, and do not move to other releases.
func (h *Hosts) KeepsRuns(hub history.TaskHub, release string) bool {
	l := h.layouts.Current()
	return l != nil && l.KeepsRuns(hub, release)
}

// FollowReleases is called with each new layout.
func (h *Hosts) FollowReleases() {
	if l := h.layouts.Current(); h.GoIndex.SetWithdrawn(l.Withdrawn, l.Moved) {
		h.Gateway.FollowWithdrawals()
		h.workersChanged() // also without workers: nothing waits for them any more
		h.BindingsChanged()
	}
	if all := h.layouts.Current().Canaries; !maps.Equal(h.GoIndex.Canaries(), all) {
		h.GoIndex.SetCanaries(all)
		h.Calls.Changed() // calls may have waited for a canary
	}
}
