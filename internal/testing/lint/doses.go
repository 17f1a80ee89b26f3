package lint

import (
	"go/ast"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	dosePackage  = "internal/testing/dose"
	heavyPackage = "internal/testing/heavy"
)

// mayUseDose lists the packages that carry out the doses. They use internal/testing/dose outside of tests.
var mayUseDose = []string{dosePackage + "/...", heavyPackage, "internal/testing/exploretest"}

// DosedPackage is a package with tests that use internal/testing/dose, or have the build tag long.
type DosedPackage struct {
	Dir   string // from the module's root
	Tests []string
	Heavy bool // its tests wait for the lock of internal/testing/heavy
}

// DosedPackages returns the tests that do more in a full run than in a quick one. The findings
// are uses of internal/testing/dose that belong to no test. If there are any, tests may be missing.
func (t *Tree) DosedPackages() ([]DosedPackage, []Finding) {
	var packages []DosedPackage
	var found []Finding
	for _, f := range t.files {
		spec := t.importOf(f, dosePackage)
		if spec == nil && !isLong(f) || match(mayUseDose, f.pkg) {
			continue
		}
		if spec != nil && spec.Name != nil {
			found = append(found, Finding{File: f.path, Line: t.line(spec), Message: "import internal/testing/dose under its own name"})
		}
		for _, decl := range f.syntax.Decls {
			use := useOfDose(decl)
			name, ok := testName(f, decl)
			if use == nil && !(ok && isLong(f)) {
				continue
			}
			if !ok {
				found = append(found, Finding{File: f.path, Line: t.line(use), Message: "make test-long cannot find this use of internal/testing/dose; move it into the body of a Test or Fuzz function"})
				continue
			}
			i := slices.IndexFunc(packages, func(p DosedPackage) bool { return p.Dir == f.pkg })
			if i < 0 {
				i = len(packages)
				packages = append(packages, DosedPackage{Dir: f.pkg, Heavy: t.isHeavy(f.pkg)})
			}
			packages[i].Tests = append(packages[i].Tests, name)
		}
	}
	return packages, found
}

func (t *Tree) checkDoses() []Finding {
	_, found := t.DosedPackages()
	return found
}

var longTag = regexp.MustCompile(`^//go:build .*\blong\b`)

// isLong reports whether a build tag hides the file from the quick run.
func isLong(f *file) bool {
	return len(f.syntax.Comments) > 0 && longTag.MatchString(f.syntax.Comments[0].List[0].Text)
}

// importOf returns a file's import of a directory of this module, or nil.
func (t *Tree) importOf(f *file, dir string) *ast.ImportSpec {
	quoted := strconv.Quote(t.module + "/" + dir)
	for _, spec := range f.syntax.Imports {
		if spec.Path.Value == quoted {
			return spec
		}
	}
	return nil
}

// useOfDose returns the first use of the package dose in a declaration, or nil.
func useOfDose(decl ast.Decl) ast.Node {
	for n := range ast.Preorder(decl) {
		if selector, ok := n.(*ast.SelectorExpr); ok {
			if name, ok := selector.X.(*ast.Ident); ok && name.Name == "dose" {
				return n
			}
		}
	}
	return nil
}

// testName returns the name of a function that go test -run can select.
func testName(f *file, decl ast.Decl) (string, bool) {
	fn, ok := decl.(*ast.FuncDecl)
	if !ok || !f.test || fn.Recv != nil {
		return "", false
	}
	name := fn.Name.Name
	return name, name != "TestMain" && (strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz") || strings.HasPrefix(name, "Example"))
}

// isHeavy reports whether a package imports internal/testing/heavy, directly or through a helper such as
// exampletest.
func (t *Tree) isHeavy(pkg string) bool {
	ways := []string{heavyPackage}
	for _, f := range t.files {
		if !f.test && t.importOf(f, heavyPackage) != nil {
			ways = append(ways, f.pkg)
		}
	}
	return slices.ContainsFunc(t.files, func(f *file) bool {
		return f.pkg == pkg && slices.ContainsFunc(ways, func(dir string) bool { return t.importOf(f, dir) != nil })
	})
}
