package lint

import (
	"go/ast"
	"regexp"
)

var (
	searchName = regexp.MustCompile(`^(Contains|Has(Prefix|Suffix)|Cut(Prefix|Suffix)?|(Last)?Index|EqualFold|MatchString|Find\w*String\w*|Sscanf)$`)
	reasonName = regexp.MustCompile(`^(reason|\w*Reason|Refusal|Parked|Title|Detail)$`)
)

// checkReasons finds code that decides by the words of a reason. It goes by names, because the tree has no types.
func (t *Tree) checkReasons() (found []Finding) {
	for _, f := range t.files {
		if f.test || f.generated || f.pkg == "internal/reason" {
			continue
		}
		for n := range ast.Preorder(f.syntax) {
			if searchesReason(n) {
				found = append(found, Finding{File: f.path, Line: t.line(n), Message: "do not search the words of a reason; decide by its code (internal/reason)"})
			}
		}
	}
	return found
}

func searchesReason(n ast.Node) bool {
	call, ok := n.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 || !searchName.MatchString(lastName(call.Fun)) {
		return false
	}
	if text, ok := call.Args[len(call.Args)-1].(*ast.BasicLit); ok && text.Value == `"\n"` { // lines are not words
		return false
	}
	return reasonName.MatchString(lastName(call.Args[0]))
}

// lastName returns c for c, a.b.c, a.c[i:] and a.c().
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.SliceExpr:
		return lastName(e.X)
	case *ast.CallExpr:
		return lastName(e.Fun)
	}
	return ""
}
