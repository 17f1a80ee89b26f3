package lint

import (
	"fmt"
	"strconv"
	"strings"
)

// layer says what some packages may import from this module. A pattern is a directory from
// the module's root; "." is the root itself, and "dir/..." is dir and everything below it.
// If several layers match a package, the first one counts.
type layer struct {
	packages []string
	imports  []string
	// tests lists further imports for _test.go files.
	tests []string
}

// anyTest lists imports that are allowed in all tests.
var anyTest = []string{"internal/certtest", "internal/dose", "internal/freeaddr", "internal/heavy", "internal/releases", "internal/wiretest"}

// layers is the table of allowed imports, from the lowest layer to the highest.
// docs/architecture.md explains the layers. Add a row for each new package.
//
// For example, engine and partition do not import each other, and no package imports
// internal/sim, bench or e2e.
var layers = []layer{
	// data types, and packages without imports from this module
	{packages: []string{"internal/batch", "internal/batchbuf", "internal/longjson", "internal/delta", "internal/fairclock", "internal/freeze", "internal/goroutine", "internal/guard", "internal/keygate", "internal/memory", "internal/pack", "internal/parse", "internal/userfile"}},
	{packages: []string{"history"}, imports: []string{"internal/pack", "internal/parse"}},
	{packages: []string{"internal/cron"}},
	{packages: []string{"schedule"}, imports: []string{"history", "internal/cron", "internal/parse"}},
	{packages: []string{"internal/suspicion", "timeline", "why"}, imports: []string{"history"}},
	{packages: []string{"api/..."}, imports: []string{"api/...", "history", "internal/wiretext", "schedule", "timeline", "why", "internal/userfile"}},
	{packages: []string{"internal/wiretext"}, imports: []string{"api/durabletask", "history"}, tests: []string{"api/reprisev1"}},
	{packages: []string{"internal/agekeys", "internal/certs", "internal/yamlfile"}, imports: []string{"internal/userfile"}},
	{packages: []string{"internal/dose", "internal/freeaddr", "internal/lastwords", "internal/lint", "internal/profiles", "internal/releases", "internal/rowpage", "internal/shell", "internal/spill", "internal/wiretest"}},
	{packages: []string{"internal/nodeproc"}, imports: []string{"internal/memory"}},
	{packages: []string{"internal/heavy"}, imports: []string{"internal/dose"}},
	{packages: []string{"internal/dose/testlong"}, imports: []string{"internal/dose", "internal/lint"}},
	{packages: []string{"internal/envelope", "internal/eventjson"}, imports: []string{"history"}},
	{packages: []string{"internal/attemptmarks", "internal/oneof"}, imports: []string{"internal/goroutine"}, tests: []string{"api/durabletask"}},
	{packages: []string{"internal/codecs"}, imports: []string{"history", "internal/envelope", "internal/guard"}},
	{packages: []string{"internal/streamhttp"}, imports: []string{"history", "internal/eventjson", "internal/parse"}},
	{packages: []string{"internal/ended"}, imports: []string{"history"}},
	{packages: []string{"internal/certtest"}, imports: []string{"internal/certs"}},

	// pure logic: no clock, no goroutine, no network, no disk
	{packages: []string{"engine/..."}, imports: []string{"engine/...", "history", "internal/codecs", "internal/goroutine", "internal/guard"}},
	{packages: []string{"internal/decision"}, imports: []string{"history"}},
	{packages: []string{"partition"}, imports: []string{"internal/freeze", "history", "internal/codecs", "internal/decision", "internal/delta", "internal/pack"}},

	// the authoring API
	{packages: []string{"."}, imports: []string{"internal/attemptmarks", "internal/codecs", "internal/oneof", "internal/longjson", "engine", "history", "schedule", "internal/envelope", "internal/guard", "internal/keygate"}, tests: []string{"api/durabletask", "replay"}},
	{packages: []string{"encryption"}, imports: []string{".", "internal/envelope", "internal/userfile"}, tests: []string{"history"}},

	// clocks, goroutines, networks, disks
	{packages: []string{"internal/peer/..."}, imports: []string{"internal/peer/...", "internal/memory"}},
	{packages: []string{"replay"}, imports: []string{".", "engine", "history", "internal/codecs", "internal/envelope"}},
	{packages: []string{"raftlog/..."}, imports: []string{"raftlog/...", "internal/batchbuf", "internal/peer/...", "internal/memory"}},
	{packages: []string{"internal/contract"}, imports: []string{"history"}},
	{packages: []string{"partition/leader/..."}, imports: []string{"internal/freeze", "internal/contract", "partition/leader/...", "partition", "history", "timeline", "internal/batch", "internal/batchbuf", "internal/decision", "internal/fairclock", "internal/memory", "internal/suspicion"}},

	// nodes and clients
	{packages: []string{"internal/streambuf"}, imports: []string{".", "history", "internal/contract"}},
	{packages: []string{"internal/executor"}, imports: []string{"internal/streambuf", ".", "engine", "history", "internal/batch", "internal/codecs", "internal/contract", "internal/envelope", "internal/fairclock", "internal/guard", "internal/keygate", "internal/memory"}},
	{packages: []string{"internal/steps"}, imports: []string{"history", "internal/contract"}, tests: []string{".", "internal/executor"}},
	{packages: []string{"internal/tether"}, imports: []string{"api/reprisev1", "internal/batch"}},
	{packages: []string{"internal/workerwire"}, imports: []string{".", "history", "internal/contract", "internal/tether"}},
	{packages: []string{"internal/goworker"}, imports: []string{"internal/streambuf", ".", "cluster/layout", "history", "internal/contract", "internal/executor", "internal/memory", "internal/steps", "internal/tether", "internal/workerwire", "engine", "replay", "internal/guard"}},
	{packages: []string{"worker"}, imports: []string{".", "client", "history", "internal/goworker", "internal/memory", "schedule", "internal/declared", "internal/tether"}, tests: []string{"cluster", "embedded", "api/reprisev1", "cluster/access", "encryption", "otelreprise"}},
	{packages: []string{"cluster/internal/gateway"}, imports: []string{"cluster/internal/slots", "cluster/rpc", "history", "internal/peer", "internal/steps", "internal/tether", "internal/workerwire", "partition", "partition/leader"}},
	{packages: []string{"internal/declared"}, imports: []string{".", "history", "schedule", "internal/envelope", "internal/shell"}},
	{packages: []string{"cluster/executor"}, imports: []string{".", "internal/executor"}},
	{packages: []string{"cluster/access"}, imports: []string{"history", "internal/certs", "internal/userfile", "internal/yamlfile"}},
	{packages: []string{"cluster/server/..."}, imports: []string{"api/...", "cluster", "cluster/access", "cluster/internal/intake", "cluster/internal/purgejob", "cluster/jobs", "cluster/rpc", "cluster/server/...", "cluster/workers", "history", "partition/leader", "schedule", "timeline", "why", "internal/certs", "internal/peer", "internal/tether", "internal/wiretext", "internal/memory", "internal/parse"}, tests: []string{".", "client"}},
	{packages: []string{"cluster/internal/intake"}, imports: []string{"history", "internal/memory", "partition/leader"}},
	{packages: []string{"cluster/internal/purgejob"}, imports: []string{"cluster", "cluster/access", "cluster/jobs", "history", "partition/leader"}},
	{packages: []string{"cluster/httpapi"}, imports: []string{"cluster", "cluster/access", "cluster/internal/intake", "cluster/internal/purgejob", "cluster/jobs", "history", "internal/ended", "internal/eventjson", "internal/streamhttp", "partition/leader", "internal/memory", "internal/userfile", "internal/parse"}, tests: []string{".", "embedded"}},
	{packages: []string{"cluster/layout"}, imports: []string{"internal/freeze", "history", "internal/peer"}},
	{packages: []string{"cluster/gossip"}, imports: []string{"cluster/layout", "internal/peer", "internal/userfile"}},
	{packages: []string{"cluster/rpc"}, imports: []string{"cluster/layout", "internal/peer", "partition/leader", "internal/memory"}},
	{packages: []string{"cluster/internal/slots"}, imports: []string{"history"}},
	{packages: []string{"cluster/activities"}, imports: []string{"internal/streambuf", ".", "cluster/internal/gateway", "cluster/internal/local", "cluster/internal/slots", "cluster/rpc", "history", "internal/peer", "internal/workerwire", "partition/leader", "internal/memory"}},
	{packages: []string{"cluster/internal/crashes"}, imports: []string{"history", "internal/lastwords", "internal/peer", "internal/suspicion", "partition/leader"}},
	{packages: []string{"cluster/internal/rollout"}, imports: []string{"cluster/internal/crashes", "cluster/rpc", "history", "internal/contract", "internal/lastwords", "internal/peer", "internal/tether", "internal/workerwire", "partition/leader", "replay"}},
	{packages: []string{"cluster/workers"}, imports: []string{".", "api/...", "cluster/internal/crashes", "cluster/internal/slots", "cluster/rpc", "history", "internal/batch", "internal/decision", "internal/peer", "internal/wiretext", "partition", "partition/leader", "schedule", "internal/memory"}},
	{packages: []string{"cluster/remotecode"}, imports: []string{".", "internal/contract", "cluster/internal/crashes", "cluster/rpc", "history", "internal/peer", "partition/leader", "internal/memory", "internal/steps", "cluster/internal/gateway", "internal/pack", "internal/workerwire"}, tests: []string{"cluster/executor", "internal/executor"}},
	{packages: []string{"cluster/internal/suspects"}, imports: []string{"cluster/activities", "cluster/rpc", "history", "internal/lastwords", "internal/peer", "internal/suspicion", "partition/leader"}},
	{packages: []string{"cluster/internal/preview"}, imports: []string{"history", "partition", "partition/leader"}},
	{packages: []string{"cluster/internal/local"}, imports: []string{"cluster/gossip", "cluster/jobs", "cluster/layout", "cluster/rpc", "history", "internal/peer", "partition/leader", "raftlog"}},
	{packages: []string{"cluster/internal/route"}, imports: []string{"cluster/internal/local", "cluster/layout", "cluster/rpc", "history", "internal/peer", "partition", "partition/leader", "timeline", "internal/memory"}, tests: []string{"cluster/gossip"}},
	{packages: []string{"cluster/internal/control"}, imports: []string{"internal/freeze", "cluster/gossip", "cluster/internal/local", "cluster/internal/route", "cluster/layout", "cluster/rpc", "history", "internal/peer", "partition/leader", "raftlog"}},
	{packages: []string{"cluster/internal/inspect"}, imports: []string{"cluster/internal/control", "cluster/internal/local", "cluster/internal/route", "cluster/jobs", "cluster/rpc", "cluster/workers", "history", "partition/leader", "replay"}},
	{
		packages: []string{"cluster/..."},
		imports:  []string{".", "api/...", "cluster/...", "engine", "history", "internal/freeze", "internal/agekeys", "internal/certs", "internal/cron", "internal/envelope", "internal/eventjson", "internal/executor", "internal/tether", "internal/guard", "internal/memory", "internal/parse", "internal/peer/...", "internal/profiles", "internal/rowpage", "internal/spill", "partition", "partition/leader", "raftlog/...", "replay", "schedule", "timeline", "why", "internal/shell", "internal/userfile", "internal/declared"},
		tests:    []string{"client", "encryption", "internal/goworker", "internal/steps", "internal/testworker", "internal/workerwire", "otelreprise"},
	},
	{
		packages: []string{"client/..."},
		imports:  []string{".", "api/...", "client/...", "history", "internal/ended", "internal/tether", "schedule", "timeline", "why", "internal/certs", "internal/codecs", "internal/cron", "internal/envelope", "internal/wiretext", "internal/userfile"},
	},
	{packages: []string{"backup/..."}, imports: []string{"backup/...", "client", "cluster", "history", "internal/agekeys", "internal/rowpage"}},
	{packages: []string{"preflight"}, imports: []string{".", "client", "engine", "history", "replay"}, tests: []string{"cluster", "embedded", "reprisetest"}},
	{packages: []string{"outbox"}, imports: []string{".", "client", "history", "internal/attemptmarks", "internal/codecs"}, tests: []string{"backup", "cluster", "cluster/layout", "embedded", "encryption", "raftlog", "reprisetest"}},
	{packages: []string{"sse"}, imports: []string{".", "client", "history", "internal/streamhttp"}, tests: []string{"encryption", "reprisetest"}},
	{packages: []string{"otelreprise"}, imports: []string{".", "client", "history", "internal/guard"}},
	{packages: []string{"internal/settings"}, imports: []string{"client", "cluster", "history", "internal/parse", "internal/userfile", "internal/yamlfile"}},
	{packages: []string{"embedded"}, imports: []string{".", "client", "cluster", "cluster/access", "cluster/httpapi", "cluster/server", "console", "history", "internal/certs", "internal/memory", "internal/settings"}, tests: []string{"internal/testworker", "schedule"}},
	{packages: []string{"internal/fleet"}, imports: []string{"history"}},
	{packages: []string{"internal/flowview"}, imports: []string{"history", "internal/parse"}},
	{packages: []string{"internal/units"}, imports: []string{"schedule"}},
	{packages: []string{"console"}, imports: []string{".", "client", "history", "internal/ended", "internal/fleet", "internal/flowview", "internal/units", "internal/userfile", "internal/eventjson", "internal/shell", "internal/streamhttp", "schedule", "timeline", "why", "internal/parse"}, tests: []string{"cluster", "embedded", "reprisetest"}},
	{packages: []string{"internal/roster"}, imports: []string{"cluster", "internal/peer"}},
	{packages: []string{"reprisetest/..."}, imports: []string{".", "api/historyfile", "client", "cluster", "cluster/server", "engine", "history", "internal/guard", "internal/keygate", "internal/peer", "internal/roster", "partition/leader", "raftlog", "replay"}, tests: []string{"durablehttp", "encryption", "api/durabletask", "preflight", "schedule", "timeline", "worker"}},

	// built only on the authoring API
	{packages: []string{"durablehttp"}, imports: []string{".", "history"}, tests: []string{"cluster", "engine", "partition/leader"}},

	// reads source code, and knows the authoring API only by name
	{packages: []string{"reprisevet/..."}, imports: []string{"reprisevet"}},

	// comparisons with the newest release
	{packages: []string{"internal/compat"}, tests: []string{"cluster/layout", "history"}},

	// programs of the second module, which does not depend on Reprise
	{packages: []string{"tools/..."}},

	// documentation
	{packages: []string{"docs"}},

	// programs, benchmarks and tests of the whole
	{packages: []string{"internal/samples/..."}, imports: []string{".", "internal/samples/...", "internal/userfile"}},
	{packages: []string{"internal/testcluster"}, imports: []string{".", "cluster", "cluster/server", "embedded", "internal/freeaddr", "internal/nodeproc"}},
	{packages: []string{"internal/testworker"}, imports: []string{"api/durabletask"}},
	{packages: []string{"internal/outcomes"}, imports: []string{".", "client", "cluster", "cluster/server", "history", "internal/peer", "internal/roster", "outbox", "raftlog", "worker"}},
	{packages: []string{"internal/sim/..."}, imports: []string{"...", "!bench/...", "!e2e/...", "!cmd/..."}},
	{packages: []string{"bench/..."}, imports: []string{"...", "!internal/sim/...", "!e2e/...", "!cmd/..."}},
	{packages: []string{"e2e/..."}, imports: []string{"...", "!internal/sim/...", "!bench/...", "!cmd/..."}},
	{packages: []string{"cmd/...", "examples/..."}, imports: []string{"...", "!internal/sim/...", "!bench/...", "!e2e/..."}},
}

// foreign restricts the import of some other modules. Modules that are not listed may be
// used anywhere except in the pure core.
var foreign = []struct {
	module   string
	packages []string
	why      string
}{
	{"google.golang.org/protobuf", []string{"api/...", "client/...", "cluster/...", "cmd/...", "bench/...", "e2e/...", "internal/oneof", "internal/testworker", "internal/wiretext"}, "only the network API uses protobuf"},
	{"google.golang.org/grpc", []string{"api/...", "client/...", "cluster/...", "reprisetest", "cmd/...", "bench/...", "e2e/...", "internal/outcomes", "internal/sim/...", "internal/testworker"}, "only the network API uses gRPC"},
	{"github.com/hashicorp/raft", []string{"raftlog/...", "internal/sim/..."}, "only raftlog may depend on the Raft library"},
	{"github.com/hashicorp/memberlist", []string{"cluster/gossip"}, "cluster/gossip is the only package that knows memberlist"},
	{"go.opentelemetry.io", []string{"otelreprise", "cluster/internal/nodetest"}, "programs that do not use OpenTelemetry must not depend on it"},
	{"github.com/hashicorp/cronexpr", []string{"internal/cron"}, "it is how release 0.3 reads cron expressions, for tests"},
	{"golang.org/x/tools", []string{"reprisevet/...", "cmd/reprisevet", "e2e/install"}, "only the analyzer and checks of the source need it"},
	{"github.com/golangci/plugin-module-register", []string{"reprisevet/golangci"}, "only the plugin knows golangci-lint"},
	{"net/http/pprof", []string{"internal/testcluster"}, "it adds its routes to http.DefaultServeMux of each program; use internal/profiles"},
	{"github.com/spf13/cobra", []string{"cmd/..."}, "only programs have a command line"},
	{"github.com/minio/minio-go/v7", []string{"backup/s3"}, "only backup/s3 talks to object storage"},
	{"github.com/johannesboyne/gofakes3", []string{"backup/s3", "cmd/...", "e2e/..."}, "it is object storage for tests"},
	{"github.com/chromedp", []string{"e2e/journeys"}, "only the tests of the console drive a browser"},
	{"pgregory.net/rapid", []string{"internal/outcomes"}, "it adds flags to each program"},
	{"github.com/anishathalye/porcupine", []string{"internal/sim/...", "e2e/..."}, "only tests of the whole use the checker"},
}

// pureForeign lists the other modules that the pure core may import.
var pureForeign = []string{"github.com/cockroachdb/pebble/v2", "github.com/vmihailenco/msgpack/v5", "github.com/cespare/xxhash/v2"}

func (t *Tree) checkImports() []Finding {
	var found []Finding
	unplaced := map[string]bool{}
	for _, f := range t.files {
		row, ok := layerOf(f.pkg)
		if !ok {
			if !unplaced[f.pkg] {
				unplaced[f.pkg] = true
				found = append(found, Finding{File: f.pkg, Message: "the package belongs to no layer; add it to the table in internal/lint/imports.go"})
			}
			continue
		}
		for _, spec := range f.syntax.Imports {
			target, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				continue // the parser has checked it
			}
			if message := t.judgeImport(f, row, target); message != "" {
				found = append(found, Finding{File: f.path, Line: t.line(spec), Message: message})
			}
		}
	}
	return found
}

// judgeImport returns what is wrong with an import; empty if nothing.
func (t *Tree) judgeImport(f *file, row layer, target string) string {
	if dir, ours := t.local(target); ours {
		if dir == f.pkg || match(row.imports, dir) || f.test && (match(row.tests, dir) || match(anyTest, dir)) {
			return ""
		}
		return fmt.Sprintf("%s must not import %s (see the table in internal/lint/imports.go)", shown(f.pkg), shown(dir))
	}
	for _, rule := range foreign {
		if under(target, rule.module) && !match(rule.packages, f.pkg) {
			return fmt.Sprintf("%s must not import %s: %s", shown(f.pkg), target, rule.why)
		}
	}
	if pure(f) && strings.Contains(strings.SplitN(target, "/", 2)[0], ".") {
		for _, allowed := range pureForeign {
			if under(target, allowed) {
				return ""
			}
		}
		return fmt.Sprintf("%s must not import %s: the pure core may not use this module", shown(f.pkg), target)
	}
	return ""
}

// local turns an import path of this module into a directory.
func (t *Tree) local(target string) (dir string, ours bool) {
	if target == t.module {
		return ".", true
	}
	return strings.CutPrefix(target, t.module+"/")
}

func layerOf(pkg string) (layer, bool) {
	for _, row := range layers {
		if match(row.packages, pkg) {
			return row, true
		}
	}
	return layer{}, false
}

// match reports whether one of the patterns matches the directory, and no pattern with "!"
// does.
func match(patterns []string, dir string) bool {
	fits := false
	for _, p := range patterns {
		p, not := strings.CutPrefix(p, "!")
		if !matchOne(p, dir) {
			continue
		}
		if not {
			return false
		}
		fits = true
	}
	return fits
}

func matchOne(pattern, dir string) bool {
	if pattern == "..." {
		return true
	}
	if parent, tree := strings.CutSuffix(pattern, "/..."); tree {
		return under(dir, parent)
	}
	return pattern == dir
}

// under reports whether p is parent or lies below it.
func under(p, parent string) bool {
	return p == parent || strings.HasPrefix(p, parent+"/")
}

func shown(pkg string) string {
	if pkg == "." {
		return "the module root"
	}
	return pkg
}
