package lint

import (
	"fmt"
	"go/ast"
	"go/types"
	"strings"
)

// maxMethods limits the methods that one type declares. A type near the limit has parts that could own their fields.
const maxMethods = 100

// declaredType names a type. A directory may have two packages, if one has its tests.
type declaredType struct{ dir, pkg, name string }

// usersClient has a method for each call that users can make, so it has no limit.
var usersClient = declaredType{"client", "client", "Client"}

// checkMethods counts the hand-written methods of each type, in tests too.
func (t *Tree) checkMethods() []Finding {
	methods := map[declaredType]map[string]bool{} // by name, because each platform may have its own
	var order []declaredType
	for _, f := range t.files {
		for _, decl := range f.syntax.Decls {
			fn, ok := decl.(*ast.FuncDecl)
			if !ok || fn.Recv.NumFields() == 0 || f.generated {
				continue
			}
			name, _, _ := strings.Cut(strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*"), "[")
			owner := declaredType{f.pkg, f.syntax.Name.Name, name}
			if methods[owner] == nil {
				methods[owner] = map[string]bool{}
				order = append(order, owner)
			}
			methods[owner][fn.Name.Name] = true
		}
	}
	var found []Finding
	for _, owner := range order {
		if n := len(methods[owner]); n > maxMethods && owner != usersClient {
			found = append(found, Finding{File: owner.dir, Message: fmt.Sprintf(
				"%s has %d methods; the limit is %d, so give a subject its own type, with its fields", owner.name, n, maxMethods)})
		}
	}
	return found
}
