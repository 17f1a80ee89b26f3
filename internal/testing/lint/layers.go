package lint

import (
	"slices"
	"strings"
)

// layer is a group of packages. They may import each other, the layers on which it stands, and all below those.
type layer struct {
	name string
	on   string // names of earlier layers
	// packages are patterns: "." is the module's root, and "dir/..." is dir and all below it. The longest match counts.
	packages string
	// apart is set if the packages of one pattern must not import those of another.
	apart bool
}

// layers go from the bottom to the top. A new package gets the layer of its folder, so this table seldom changes.
var layers = []layer{
	{name: "data", packages: `history schedule timeline why internal/actions internal/batches internal/builtin internal/codecs internal/cron internal/decision internal/delta internal/envelope
		internal/freeze internal/goroutine internal/guard internal/hubsettings internal/jsonrules internal/longjson internal/pack internal/parse internal/patches internal/private internal/reason internal/rewindways internal/shell internal/steady internal/stepnames internal/tagfilter`},
	{name: "engine", on: "data", packages: "engine/..."},
	{name: "partition", on: "data", packages: "partition/..."},

	{name: "transport", packages: "internal/background internal/batchbuf internal/chans internal/errno internal/idle internal/journal internal/memory internal/peer/... internal/valuefiles"},
	{name: "log", on: "transport", packages: "raftlog/..."},
	{name: "utilities", on: "data transport", packages: "internal/..."},
	{name: "api", on: "utilities", packages: "api"},
	{name: "schemas", on: "api", packages: "internal/opschema"},
	{name: "leader", on: "api partition", packages: "partition/leader/..."},
	{name: "wire", on: "api", packages: "api/durabletask api/historyfile api/reprisev1 internal/workerconn internal/wire internal/wiretext internal/workerwire"},
	{name: "authoring", on: "engine utilities", packages: ". durablehttp encryption oldruns internal/replay internal/sameinput"},
	{name: "runtime", on: "authoring wire", packages: "internal/declared internal/executor internal/goworker internal/streambuf"},
	{name: "client", on: "authoring wire", packages: "client/... console/... internal/bulkview otelreprise outbox/... preflight sse"},
	{name: "worker", on: "client runtime", packages: "worker/..."},
	{name: "node", on: "leader log runtime schemas", packages: "cluster/..."},
	{name: "service", on: "node worker", packages: "backup/... embedded/... reprisetest/... internal/roster internal/settings"},
	{name: "host", on: "service", packages: "internal/host/..."},

	{name: "analyzer", packages: "reprisevet/..."},
	{name: "testing", on: "host", packages: "internal/testing/..."},
	{name: "cli", on: "host", packages: "cmd/reprise/internal/..."},
	{name: "commands", on: "cli", apart: true, packages: `cmd/reprise/internal/admin/... cmd/reprise/internal/agents/... cmd/reprise/internal/flow/...
		cmd/reprise/internal/instances/... cmd/reprise/internal/nodes/...`},
	{name: "examples", on: "testing", packages: "examples/..."},
	{name: "outcomes", on: "testing", packages: "internal/testing/outcomes/..."},
	{name: "programs", on: "analyzer commands examples outcomes", apart: true, packages: `bench/... cmd/... docs/... e2e/... tools/...
		internal/testing/sim/...`},
}

// layerOf returns the layer of a package, and the pattern that puts it there; nil if there is none.
func layerOf(pkg string) (found *layer, pattern string) {
	for i := range layers {
		for p := range strings.FieldsSeq(layers[i].packages) {
			if matchOne(p, pkg) && len(strings.TrimSuffix(p, "/...")) > len(strings.TrimSuffix(pattern, "/...")) {
				found, pattern = &layers[i], p
			}
		}
	}
	return found, pattern
}

func (l *layer) isAbove(other *layer) bool {
	return slices.ContainsFunc(layers, func(lower layer) bool {
		return slices.Contains(strings.Fields(l.on), lower.name) && (lower.name == other.name || lower.isAbove(other))
	})
}

// mayImport reports whether a file may import a package of this module. A test may also use the libraries above it.
func mayImport(f *file, pkg string) bool {
	own, ownPattern := layerOf(f.pkg)
	switch other, pattern := layerOf(pkg); {
	case other == nil:
		return false
	case other == own:
		return !own.apart || pattern == ownPattern
	default:
		return f.test && !other.apart || own.isAbove(other)
	}
}
