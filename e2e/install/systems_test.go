//go:build long

package install

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// The program and its dependencies have no type error on the other systems of scripts/dist.sh. A
// build would take minutes for each system; this takes seconds.
func TestOtherSystems(t *testing.T) {
	dose.ProofOnly(t, "reads the source of the program and of all its dependencies")
	for _, target := range distTargets(t) {
		system, processor, _ := strings.Cut(target, "/")
		if system == runtime.GOOS && processor == runtime.GOARCH {
			continue
		}
		t.Run(target, func(t *testing.T) {
			// With the syntax of all dependencies, the go command compiles nothing.
			loaded, err := packages.Load(&packages.Config{
				Mode: packages.LoadAllSyntax &^ packages.NeedTypesInfo,
				Env:  append(os.Environ(), "GOOS="+system, "GOARCH="+processor, "CGO_ENABLED=0"),
			}, module+"/cmd/reprise")
			if err != nil || len(loaded) != 1 {
				t.Fatalf("loaded %v: %v", loaded, err)
			}
			for p := range packages.Postorder(loaded) {
				for _, err := range p.Errors {
					t.Error(err)
				}
			}
		})
	}
}

// distTargets returns the systems that scripts/dist.sh builds by default.
func distTargets(t *testing.T) []string {
	targets := regexp.MustCompile(`\$\{TARGETS:-(.+)\}`).FindStringSubmatch(read(t, filepath.Join(checkout, "scripts/dist.sh")))
	if targets == nil {
		t.Fatal("scripts/dist.sh has no default for TARGETS")
	}
	return strings.Fields(targets[1])
}
