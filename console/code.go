package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/fleet"
)

// code answers: can everything run, and may I remove version 1?
type code struct {
	now                  // with the troubles of code only
	Nodes                []client.Node
	Workers              []history.Worker // of the Durable Task protocol
	Releases             []*fleet.Release
	Orchestrators        []binding
	Activities, Entities []binding
}

// HasOldRules reports whether any open run has old rules.
func (c code) HasOldRules() bool {
	return slices.ContainsFunc(c.Orchestrators, func(b binding) bool { return b.OldRules() > 0 })
}

// binding is a function, the nodes that have it, and the instances that need it.
type binding struct {
	history.CodeUse
	Nodes []string
	// Shared is set if it may run instances whose own version no node binds.
	Shared bool
}

func loadCode(ctx context.Context, v *visit) (any, error) {
	cluster, err := v.client.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	uses, err := v.client.CodeInUse(ctx)
	if err != nil {
		return nil, err
	}
	workers, err := v.client.Workers(ctx)
	if err != nil {
		return nil, err
	}
	c := code{
		Nodes:         cluster.Nodes,
		Orchestrators: bindings(cluster.Nodes, uses, func(n client.Node) []string { return n.Orchestrations }),
		Activities:    bindings(cluster.Nodes, nil, func(n client.Node) []string { return n.Activities }),
		Entities:      bindings(cluster.Nodes, nil, func(n client.Node) []string { return n.Entities }),
	}
	c.Releases, c.Workers = fleet.Of(workers)
	c.Orchestrators = withGoWorkers(c.Orchestrators, c.Releases, history.OrchestratorWork)
	c.Activities = withGoWorkers(c.Activities, c.Releases, history.ActivityWork)
	c.Entities = withGoWorkers(c.Entities, c.Releases, history.EntityWork)
	overview, err := v.client.Overview(ctx)
	c.now = newNow(overview)
	c.Troubles = slices.DeleteFunc(c.Troubles, func(t history.Trouble) bool {
		return t.Kind != history.TroubleMismatch && t.Kind != history.TroubleUnbound && t.Kind != history.TroubleStuck
	})
	return c, err
}

// bindings joins what nodes bind, as "name" or "name@version", with what instances need.
func bindings(nodes []client.Node, uses []history.CodeUse, bound func(client.Node) []string) []binding {
	type key struct{ name, version string }
	all := map[key]binding{}
	for _, n := range nodes {
		for _, text := range bound(n) {
			if name, version := splitVersion(text, bound(n)); !strings.HasPrefix(name, "reprise.") { // bulk jobs and schedules
				k := key{name, version}
				all[k] = binding{CodeUse: history.CodeUse{Name: name, Version: version}, Nodes: append(all[k].Nodes, n.Name)}
			}
		}
	}
	shared, uncounted := map[string]bool{}, map[string]bool{}
	for _, use := range uses {
		k := key{use.Name, use.Version}
		b := binding{CodeUse: use, Nodes: all[k].Nodes}
		for _, n := range nodes { // they do not list what Reprise binds by itself
			if builtin.Is(use.Name) && builtin.Binds(use.Name, n.Orchestrations, n.Activities) {
				b.Nodes = append(b.Nodes, n.Name)
			}
		}
		all[k] = b
		// Nodes list a name also if they bind only versions of it.
		shared[use.Name] = shared[use.Name] || use.Open+use.Schedules > use.Parked && (use.Version == "" || all[k].Nodes == nil)
		uncounted[use.Name] = uncounted[use.Name] || use.AtLeast
	}
	rows := slices.SortedFunc(maps.Values(all), compareBindings)
	for i, b := range rows {
		rows[i].Shared, rows[i].AtLeast = shared[b.Name] || shared[b.Name+"@"+b.Version], uncounted[b.Name]
	}
	return rows
}

func compareBindings(a, b binding) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), reprise.CompareVersions(a.Version, b.Version), cmp.Compare(a.Version, b.Version))
}

// withGoWorkers adds what Go workers bind to the rows of one kind.
func withGoWorkers(rows []binding, releases []*fleet.Release, kind history.WorkKind) []binding {
	type key struct{ name, version string }
	counts := map[key]int{}
	for _, r := range releases {
		for _, w := range r.Workers {
			for _, name := range w.Names[kind] {
				if counts[key{name, ""}]++; kind == history.OrchestratorWork {
					for _, version := range w.Go.VersionsOf(name) {
						counts[key{name, version}]++
					}
				}
			}
		}
	}
	ofName := map[string]binding{}
	for i, b := range rows {
		rows[i].Workers, ofName[b.Name] = max(b.Workers, counts[key{b.Name, b.Version}]), b
		delete(counts, key{b.Name, b.Version})
	}
	for k, workers := range counts {
		if kind == history.OrchestratorWork && builtin.Is(k.name) { // it has a row only while runs need it
			continue
		}
		use := history.CodeUse{Name: k.name, Version: k.version, Workers: workers, AtLeast: ofName[k.name].AtLeast}
		rows = append(rows, binding{CodeUse: use, Shared: ofName[k.name].Shared})
	}
	slices.SortFunc(rows, compareBindings)
	return rows
}

// State says whether a Go worker takes work.
func (code) State(w history.Worker) string { return fleet.State(w) }

// splitVersion divides "name@version". A name may contain "@" itself, but a node that lists a version also lists
// its name.
func splitVersion(text string, bound []string) (name, version string) {
	for i := strings.LastIndex(text, "@"); i > 0; i = strings.LastIndex(text[:i], "@") {
		if slices.Contains(bound, text[:i]) {
			return text[:i], text[i+1:]
		}
	}
	return text, ""
}
