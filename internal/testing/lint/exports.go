package lint

import (
	"go/ast"
	"maps"
	"path"
	"slices"
	"strings"
)

// forUsers lists the packages that users import. The other libraries outside of internal are parts of a node. A release
// freezes their names all the same.
var forUsers = strings.Fields(`. api/durabletask api/historyfile api/reprisev1 backup/... client cluster cluster/access
	cluster/httpapi cluster/server console durablehttp embedded encryption history otelreprise outbox preflight reprisetest
	reprisevet/... schedule sse timeline why worker`)

const exportsFile = "internal/testing/lint/exports.txt"

// CheckExports finds the names that the parts of a node export, that a release lacks, and that have no reason.
// Each line of reasons has names, a colon, and why they cannot be internal. The reason of a type covers its members.
func (t *Tree) CheckExports(release *Tree, reasons string) (found []Finding) {
	names, frozen := t.nodeExports(), release.nodeExports()
	maps.DeleteFunc(names, func(name string, _ Finding) bool { return frozen[name] != Finding{} })
	for i, line := range strings.Split(reasons, "\n") {
		listed, reason, _ := strings.Cut(line, ":")
		if strings.HasPrefix(line, "#") || strings.TrimSpace(reason) == "" {
			continue
		}
		for name := range strings.FieldsSeq(listed) {
			if _, isNew := names[name]; !isNew {
				found = append(found, Finding{File: exportsFile, Line: i + 1, Message: name + " is gone or released; remove it here"})
			}
			maps.DeleteFunc(names, func(other string, _ Finding) bool { return strings.HasPrefix(other+".", name+".") })
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		f := names[name]
		f.Message = name + " is not for users, but a release would freeze it; move it below internal, or give the reason in " + exportsFile
		found = append(found, f)
	}
	return found
}

// nodeExports returns the exported names of a node's parts with their places, such as "partition.Turn.Writes".
// An alias has the members of its type.
func (t *Tree) nodeExports() map[string]Finding {
	names, aliases := map[string]Finding{}, map[string]string{}
	for _, f := range t.files {
		if !f.test && f.syntax.Name.Name != "main" {
			t.addExports(f, names, aliases)
		}
	}
	for name, place := range maps.Clone(names) {
		for alias, target := range aliases {
			if member := path.Ext(name); strings.TrimSuffix(name, member) == target {
				names[alias+member] = place
			}
		}
	}
	maps.DeleteFunc(names, func(name string, _ Finding) bool {
		pkg, _, _ := strings.Cut(name, ".")
		return match(forUsers, path.Clean(pkg)) || match([]string{"bench/...", "docs/...", "e2e/...", "examples/..."}, pkg) ||
			slices.Contains(strings.Split(pkg, "/"), "internal")
	})
	return names
}

func (t *Tree) addExports(f *file, names map[string]Finding, aliases map[string]string) {
	add := func(owner string, idents ...*ast.Ident) {
		for _, id := range idents {
			if id.IsExported() {
				names[owner+"."+id.Name] = Finding{File: f.path, Line: t.line(id)}
			}
		}
	}
	var owner string // the type whose members are being visited
	ast.Inspect(f.syntax, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Recv == nil {
				add(f.pkg, n.Name)
			} else if receiver := t.typeName(f, n.Recv.List[0].Type); ast.IsExported(path.Ext(receiver)[1:]) {
				add(receiver, n.Name)
			}
		case *ast.ValueSpec:
			add(f.pkg, n.Names...)
		case *ast.TypeSpec:
			add(f.pkg, n.Name)
			if owner = f.pkg + "." + n.Name.Name; n.Name.IsExported() && n.Assign.IsValid() {
				aliases[owner] = t.typeName(f, n.Type)
			}
			return n.Name.IsExported()
		case *ast.Field:
			add(owner, n.Names...)
			if embedded := path.Ext(t.typeName(f, n.Type)); n.Names == nil && embedded != "" {
				add(owner, &ast.Ident{NamePos: n.Pos(), Name: embedded[1:]})
			}
		case *ast.FuncType: // its parameters are no members
		default:
			return true
		}
		return false
	})
}

// typeName returns the package and the name of a type of this module, or "" for any other type.
func (t *Tree) typeName(f *file, e ast.Expr) string {
	for n := range ast.Preorder(e) {
		switch n := n.(type) {
		case *ast.Ident:
			return f.pkg + "." + n.Name
		case *ast.SelectorExpr:
			for _, spec := range f.syntax.Imports {
				dir, ours := t.local(strings.Trim(spec.Path.Value, `"`))
				if pkg := n.X.(*ast.Ident).Name; ours && (spec.Name.String() == pkg || path.Base(dir) == pkg) {
					return dir + "." + n.Sel.Name
				}
			}
			return ""
		}
	}
	return ""
}
