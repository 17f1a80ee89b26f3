package lint

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// foreign restricts the import of some other modules. Modules that are not listed may be
// used anywhere except in the pure core.
var foreign = []struct {
	module   string
	packages []string
	why      string
}{
	{"google.golang.org/protobuf", []string{"api/durabletask", "api/historyfile", "api/reprisev1", "client/...", "cluster/...", "cmd/...", "bench/...", "e2e/...", "internal/oneof", "internal/testing/testworker", "internal/wire", "internal/wiretext"}, "only the network API uses protobuf"},
	{"google.golang.org/grpc", []string{"api/durabletask", "api/historyfile", "api/reprisev1", "backup", "client/...", "cluster/...", "reprisetest", "cmd/...", "bench/...", "e2e/...", "internal/testing/costs", "internal/testing/outcomes", "internal/testing/sim/...", "internal/testing/testworker"}, "only the network API uses gRPC"},
	{"github.com/hashicorp/raft", []string{"raftlog/...", "internal/testing/sim/..."}, "only raftlog may depend on the Raft library"},
	{"github.com/hashicorp/memberlist", []string{"cluster/internal/member/gossip"}, "cluster/internal/member/gossip is the only package that knows memberlist"},
	{"go.opentelemetry.io", []string{"otelreprise", "cluster/internal/nodetest"}, "programs that do not use OpenTelemetry must not depend on it"},
	{"github.com/hashicorp/cronexpr", []string{"internal/cron"}, "it is how release 0.3 reads cron expressions, for tests"},
	{"golang.org/x/tools", []string{"reprisevet/...", "cmd/reprisevet", "e2e/install"}, "only the analyzer and checks of the source need it"},
	{"github.com/golangci/plugin-module-register", []string{"reprisevet/golangci"}, "only the plugin knows golangci-lint"},
	{"net/http/pprof", []string{"internal/testing/testcluster"}, "it adds its routes to http.DefaultServeMux of each program; use cluster/internal/profiles"},
	{"github.com/spf13/cobra", []string{"cmd/..."}, "only programs have a command line"},
	{"github.com/modelcontextprotocol/go-sdk", []string{"cmd/reprise/..."}, "only the command serves coding agents"},
	{"github.com/minio/minio-go/v7", []string{"backup/s3"}, "only backup/s3 talks to S3"},
	{"github.com/Azure", []string{"backup/azure", "e2e"}, "only backup/azure talks to Azure"},
	{"github.com/johannesboyne/gofakes3", []string{"backup/s3", "cmd/...", "e2e/..."}, "it is object storage for tests"},
	{"github.com/chromedp", []string{"e2e/journeys"}, "only the tests of the console drive a browser"},
	{"pgregory.net/rapid", []string{"internal/testing/outcomes"}, "it adds flags to each program"},
	{"github.com/anishathalye/porcupine", []string{"internal/testing/sim/...", "e2e/..."}, "only tests of the whole use the checker"},
}

// pureForeign lists the other modules that the pure core may import.
var pureForeign = []string{"github.com/cockroachdb/pebble/v2", "github.com/vmihailenco/msgpack/v5", "github.com/cespare/xxhash/v2", "github.com/klauspost/compress/s2"}

func (t *Tree) checkImports() []Finding {
	var found []Finding
	unplaced := map[string]bool{}
	for _, f := range t.files {
		if own, _ := layerOf(f.pkg); own == nil {
			if !unplaced[f.pkg] {
				unplaced[f.pkg] = true
				found = append(found, Finding{File: f.pkg, Message: "the package belongs to no layer; add it to one in internal/testing/lint/layers.go"})
			}
			continue
		}
		for _, spec := range f.syntax.Imports {
			target, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				continue // the parser has checked it
			}
			if message := t.judgeImport(f, target); message != "" {
				found = append(found, Finding{File: f.path, Line: t.line(spec), Message: message})
			}
		}
	}
	return found
}

// judgeImport returns what is wrong with an import; empty if nothing.
func (t *Tree) judgeImport(f *file, target string) string {
	if dir, ours := t.local(target); ours {
		if mayImport(f, dir) {
			return ""
		}
		return fmt.Sprintf("%s must not import %s (see internal/testing/lint/layers.go)", shown(f.pkg), shown(dir))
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

func match(patterns []string, dir string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return matchOne(p, dir) })
}

func matchOne(pattern, dir string) bool {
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
