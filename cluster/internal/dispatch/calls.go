package dispatch

import (
	"maps"
	"slices"

	"github.com/reprise-run/reprise/cluster/internal/hosts/calls"
	"github.com/reprise-run/reprise/cluster/internal/hosts/lastwords"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/peer"
)

// newCalls returns what chooses the releases for activities. It uses the other parts only later.
func (h *Hosts) newCalls() *calls.Router {
	return calls.New(calls.Config{
		Hosts: h.describeHosts, Withdrawn: h.IsWithdrawn, KeepsRuns: h.KeepsRuns, BoundAs: h.BoundAs, Dev: h.cfg.Dev, Self: string(h.self), Log: h.log, Ctx: h.ctx,
		Load:   func() ([]byte, error) { return lastwords.Load(h.cfg.FS, h.cfg.FS.PathJoin(h.cfg.DataDir, calls.File)) },
		Store:  func(b []byte) error { return h.data.ReplaceFile(calls.File, b) },
		InSDK:  func(work history.Work) bool { return h.Directory.WantedBySDK(work) },
		Canary: func(hub history.TaskHub) history.Canary { return h.layouts.Hub(hub).Canary },
		Forgot: h.BindingsChanged,
		Wake: func() {
			for _, l := range h.replicas.Leaders() {
				l.CapacityFreed()
			}
		},
	})
}

// describeHosts lists the nodes and Go workers with the users' code that they bind, for the choice of a release.
func (h *Hosts) describeHosts() (all []calls.Host) {
	nodes, own := h.members.Infos(), builtInNames()
	nodes[h.self] = local.NodeInfo{
		Labels: h.cfg.Labels, Program: h.code.Build, EntityCode: h.code.EntityCode, Inputs: h.code.Inputs,
		Entities: h.code.Entities(), Activities: h.code.Activities(), Orchestrations: h.code.Orchestrations(), WithheldNames: slices.Collect(maps.Keys(h.code.Withheld())),
	}
	withWithheld := func(names, withheld []string) []string {
		withheld = slices.DeleteFunc(slices.Clone(withheld), func(name string) bool { return history.WorkOf("", name, "").Kind == history.EntityWork })
		return builtin.Without(slices.Sorted(slices.Values(append(withheld, names...))))
	}
	ofUser := func(names []string, kind history.WorkKind) []string {
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return slices.Contains(own[kind], name) || slices.Contains(h.cfg.Samples, name)
		})
	}
	for name, i := range nodes {
		all = append(all, calls.Host{
			Node: string(name), Code: i.EntityCode, Release: history.ReleaseName(i.Program), Labels: i.Labels, Inputs: i.Inputs,
			Activities: ofUser(i.Activities, history.ActivityWork), Orchestrators: ofUser(withWithheld(i.Orchestrations, i.WithheldNames), history.OrchestratorWork),
			Entities: ofUser(i.Entities, history.EntityWork), Stopping: h.members.SaidLeaving(name) || h.Drains.Has(name),
		})
	}
	for _, w := range h.Directory.GoWorkers() {
		if !h.Drains.Has(peer.NodeID(w.Node)) { // it is about to connect to another node
			all = append(all, calls.Host{
				Hub: w.Hub, Code: w.Go.Code, Release: history.ReleaseName(w.Go.Program), Labels: w.Go.Labels, Inputs: w.Go.Inputs,
				Activities: w.Names[history.ActivityWork], Entities: w.Names[history.EntityWork], Stopping: w.Go.Stopping,
				Orchestrators: withWithheld(w.Names[history.OrchestratorWork], slices.Collect(maps.Keys(w.Go.Withheld))),
			})
		}
	}
	return all
}

// AcceptPlainLevel is the format level from which all nodes keep [history.HubSettings].AcceptPlain.
const AcceptPlainLevel = 8

// RefusesPlain reports whether a task hub refuses a payload that is not encrypted, from a caller without a key. It does
// if all its code encrypts. Workers in other languages cannot.
func (h *Hosts) RefusesPlain(hub history.TaskHub) bool {
	return h.Calls.Encrypts(hub) && !h.layouts.Hub(hub).AcceptPlain &&
		h.layouts.FormatLevel() >= AcceptPlainLevel && // until then, operators have time to accept them
		!h.Directory.AnyOfOtherSDKs(hub) && !h.GoIndex.HubsWithSDKs()[hub]
}
