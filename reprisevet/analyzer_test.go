package reprisevet

import (
	"fmt"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/analysis/analysistest"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// The samples belong to this module, so they use the real package reprise.
func TestSamples(t *testing.T) {
	dose.FullOnly(t, "loads all dependencies of the samples from source")
	const samples = "./reprisevet/testdata/"
	results := analysistest.Run(withoutFacts{t}, "..", Analyzer, samples+"wrong", samples+"right", samples+"shop", samples+"canceled")
	for _, result := range results {
		for _, imported := range result.Pass.Pkg.Imports() {
			if imported.Path() == reprisePath {
				checkAdvice(t, imported)
				checkMethods(t, imported)
				return
			}
		}
	}
	t.Error("no sample imports package reprise")
}

// withoutFacts lets the samples state only their findings, and not the summary of each function.
type withoutFacts struct{ t *testing.T }

func (w withoutFacts) Errorf(format string, args ...any) {
	if message := fmt.Sprintf(format, args...); !strings.Contains(message, "unexpected fact") {
		w.t.Error(message)
	}
}

// checkAdvice checks that the messages recommend only what exists.
func checkAdvice(t *testing.T, reprise *types.Package) {
	name := regexp.MustCompile(`(\w+)\.(\w+)`)
	for _, w := range wording {
		for _, m := range name.FindAllStringSubmatch(w.advice, -1) {
			var found types.Object
			switch owner := m[1]; owner {
			case "slices", "maps":
				continue
			case "reprise":
				found = reprise.Scope().Lookup(m[2])
			case "o":
				found = method(reprise, "Orchestration", m[2])
			default:
				found = method(reprise, owner, m[2])
			}
			if found == nil {
				t.Errorf("a message recommends %s, which does not exist", m[0])
			}
		}
	}
}

func method(pkg *types.Package, owner, name string) (found types.Object) {
	if declared := pkg.Scope().Lookup(owner); declared != nil {
		found, _, _ = types.LookupFieldOrMethod(declared.Type(), true, pkg, name)
	}
	return found
}

// checkMethods makes the author of a new method of Orchestration decide whether it is durable.
func checkMethods(t *testing.T, reprise *types.Package) {
	anyOrder := strings.Fields(`Canceled DeleteTag ExecutionID HistoryLength InstanceID Log MessageTags Now Parent Scope
		SetCustomStatus SetTag Shielded ShouldContinueAsNew Tags TaskHub Version WithTimerName`)
	for m := range reprise.Scope().Lookup("Orchestration").Type().(*types.Named).Methods() {
		if m.Exported() && isDurable(m) == slices.Contains(anyOrder, m.Name()) {
			t.Errorf("Orchestration.%s must be either in durableMethods or in the list of this test", m.Name())
		}
	}
}
