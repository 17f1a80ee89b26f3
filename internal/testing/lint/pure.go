package lint

import (
	"fmt"
	"go/ast"
	"strconv"
)

// purePackages must be deterministic: the same input gives the same output.
var purePackages = []string{"engine/...", "internal/cron", "internal/decision", "internal/stepnames", "internal/tagfilter", "internal/delta", "partition", "partition/internal/...", "schedule", "timeline"}

// impureImports are forbidden in the pure core, with the reason.
var impureImports = map[string]string{
	"math/rand":    "randomness must be an input",
	"math/rand/v2": "randomness must be an input",
	"crypto/rand":  "randomness must be an input",
	"os":           "it must not depend on the machine",
	"os/exec":      "it must not depend on the machine",
	"net":          "it must not use the network",
	"net/http":     "it must not use the network",
	"syscall":      "it must not depend on the machine",
	"sync":         "it must have no concurrency",
	"sync/atomic":  "it must have no concurrency",
}

// impureCalls are the functions of package time that use the clock.
var impureCalls = map[string]bool{
	"Now": true, "Since": true, "Until": true, "Sleep": true, "After": true,
	"AfterFunc": true, "NewTimer": true, "NewTicker": true, "Tick": true,
}

// pure reports whether the file belongs to the pure core. Tests do not.
func pure(f *file) bool { return !f.test && match(purePackages, f.pkg) }

func (t *Tree) checkPureCore() []Finding {
	var found []Finding
	for _, f := range t.files {
		if !pure(f) {
			continue
		}
		clock := "" // the name of package time in this file
		for _, spec := range f.syntax.Imports {
			target, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				continue // the parser has checked it
			}
			if why, bad := impureImports[target]; bad {
				found = append(found, Finding{f.path, t.line(spec), fmt.Sprintf("the pure core must not import %s: %s", target, why)})
			}
			if target == "time" {
				clock = "time"
				if spec.Name != nil {
					clock = spec.Name.Name
				}
			}
		}
		if clock == "." {
			found = append(found, Finding{File: f.path, Message: "the pure core must not import package time with a dot, because that hides uses of the clock"})
		}
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt:
				found = append(found, Finding{f.path, t.line(n), "the pure core must not start goroutines"})
			case *ast.SelectorExpr:
				if x, ok := n.X.(*ast.Ident); ok && clock != "" && x.Name == clock && impureCalls[n.Sel.Name] {
					found = append(found, Finding{f.path, t.line(n), fmt.Sprintf("the pure core must not use time.%s: time must be an input", n.Sel.Name)})
				}
			}
			return true
		})
	}
	return found
}
