package dispatch

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
)

// ProgramsFor implements [leader.Config].Programs.
func (h *Hosts) ProgramsFor(name string) (all []string) {
	work := history.WorkOf("", name, "")
	bound, binding := h.code.Orchestrations(), h.nodesWithOrchestrator
	if entity, ok := strings.CutPrefix(name, "@"); ok {
		name, bound, binding = entity, h.code.Entities(), h.nodesWithEntity
	}
	if slices.Contains(bound, name) {
		all = append(all, local.CodeID(h.code.Build, h.code.Hash()))
	}
	for _, node := range binding(name) {
		if p := h.members.CodeOf(node); !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	all = append(all, h.goWorkerPrograms(work)...)
	if h.Directory.Any() {
		all = append(all, "workers")
	}
	return all
}

// MayBind reports whether a Go program of the cluster binds the name of some work, or that is not known yet.
// Nodes that are down count, and so do Go workers that the task hub has had lately.
func (h *Hosts) MayBind(work history.Work) bool { return h.NodesBind(work) || h.GoIndex.Has(work) }

// NodesBind is [Hosts.MayBind] without Go workers.
func (h *Hosts) NodesBind(work history.Work) bool {
	return h.GoNames.Has(work) && !h.code.HasYielded(work)
}

// BoundAs returns the work under the name of the function that runs it. That is [reprise.OtherActivities] for an
// activity that nobody else has, if there is such a function. It does not get those of Reprise, such as HTTP calls.
func (h *Hosts) BoundAs(work history.Work) history.Work {
	others := history.Work{Hub: work.Hub, Kind: history.ActivityWork, Name: reprise.OtherActivities}
	if work.Kind != history.ActivityWork || h.MayBind(work) || !h.MayBind(others) || h.leftToWorkers(work) ||
		h.GoIndex.LeftToSDK(work) || strings.HasPrefix(work.Name, "reprise.") {
		return work
	}
	return others
}

// BoundSpellings returns the names that Go programs of the cluster bind, and that are the name of some work apart
// from case. If they bind exactly that name, it is the only one. The same programs count as for [Hosts.MayBind].
// A node that has just started waits a few seconds at most to learn the names.
func (h *Hosts) BoundSpellings(work history.Work) (names []string) {
	if _, found := slices.BinarySearch(h.GoNames.Known(work.Kind), work.Name); !found {
		ctx, cancel := context.WithTimeout(h.ctx, 3*time.Second)
		defer cancel()
		h.GoNames.Await(ctx)
	}
	bound := h.GoNames.Known(work.Kind)
	if _, found := slices.BinarySearch(bound, work.Name); found || h.GoIndex.Has(work) {
		return []string{work.Name}
	}
	for _, name := range bound {
		if strings.EqualFold(name, work.Name) {
			names = append(names, name)
		}
	}
	names = append(names, h.GoIndex.Spellings(work)...)
	slices.Sort(names)
	return slices.Compact(names)
}

// BindingsChanged tells the leaders that the cluster runs other code than before.
func (h *Hosts) BindingsChanged() {
	h.GoCode.HostsChanged()
	for _, l := range h.replicas.Leaders() {
		l.BindingsChanged()
	}
}

// ProgramsForActivity returns the programs that can run an activity now. Each has a name that changes with its code.
func (h *Hosts) ProgramsForActivity(work history.Work) (all []string) {
	bound := h.BoundAs(work).Name
	if slices.Contains(h.code.Activities(), bound) {
		all = append(all, local.CodeID(h.code.Build, h.code.Hash()))
	}
	for _, node := range h.members.BindingActivity(bound) {
		if p := h.members.CodeOf(node); !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	if p := h.GoWorkerProgram(work); p != "" {
		all = append(all, p)
	}
	return all
}
