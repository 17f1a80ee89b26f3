package lint

import (
	"go/ast"
	"go/types"
	"os"
	"strings"
	"testing"
)

// The methods of these generic types are compiled for many type arguments, most of them also in the packages of users.
func TestGenericShellsStayThin(t *testing.T) {
	const maxStatements = 12
	methods := map[string]int{
		"reprise.Activity": 0, "reprise.Orchestrator": 0, "reprise.Operation": 0, "reprise.Future": 0, "reprise.Update": 0,
		"client.Handle": 0, "route.Request": 0, "route.Reading": 0,
	}
	tree, err := Load(os.DirFS("../../.."))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range tree.files {
		for _, decl := range f.syntax.Decls {
			method, ok := decl.(*ast.FuncDecl)
			if !ok || method.Recv == nil {
				continue
			}
			receiver := strings.TrimPrefix(types.ExprString(method.Recv.List[0].Type), "*")
			name, _, _ := strings.Cut(f.syntax.Name.Name+"."+receiver, "[")
			if _, shell := methods[name]; !shell {
				continue
			}
			methods[name]++
			if n := countStatements(method); n > maxStatements {
				t.Errorf("%s.%s has %d statements, and may have %d; move its work to code that is not generic", name, method.Name, n, maxStatements)
			}
		}
	}
	for name, n := range methods {
		if n == 0 {
			t.Errorf("found no method of %s", name)
		}
	}
}

func countStatements(in ast.Node) (n int) {
	for node := range ast.Preorder(in) {
		if _, ok := node.(ast.Stmt); ok {
			n++
		}
	}
	return n
}
