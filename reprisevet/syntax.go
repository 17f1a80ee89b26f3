package reprisevet

import (
	"go/ast"
	"go/token"
	"go/types"
	"iter"
)

// all returns the nodes of type N in root, in the order of the source.
func all[N ast.Node](root ast.Node) iter.Seq[N] {
	return func(yield func(N) bool) {
		for n := range ast.Preorder(root) {
			if n, ok := n.(N); ok && !yield(n) {
				return
			}
		}
	}
}

// valueAt returns the expression that gives target i of an assignment its value; nil if there is none.
func valueAt(values []ast.Expr, i int) ast.Expr {
	if len(values) == 0 {
		return nil
	}
	return values[min(i, len(values)-1)]
}

// named returns the object that an expression such as f, pkg.F, x.Method or F[int] names, or nil.
// For generic code it returns the declaration, not the instance.
func (c *checker) named(e ast.Expr) types.Object {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		if f, ok := c.info.Uses[e].(*types.Func); ok {
			return f.Origin()
		}
		return c.info.Uses[e]
	case *ast.SelectorExpr:
		return c.named(e.Sel)
	case *ast.IndexListExpr:
		return c.named(e.X)
	case *ast.IndexExpr:
		if c.info.Types[e.Index].IsType() {
			return c.named(e.X)
		}
	}
	return nil
}

// base returns the variable at the start of an expression such as v.items[3].name, or nil.
// indirect is true if the way from there leads through a pointer, a slice or a map.
func (c *checker) base(e ast.Expr) (v *types.Var, indirect bool) {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		v, _ = c.info.ObjectOf(e).(*types.Var)
	case *ast.SelectorExpr:
		selected := c.info.Selections[e]
		if selected == nil {
			return c.base(e.Sel) // pkg.V
		}
		v, indirect = c.base(e.X)
		indirect = indirect || selected.Indirect()
	case *ast.IndexExpr:
		v, indirect = c.base(e.X)
		indirect = indirect || !is[*types.Array](c.info.TypeOf(e.X))
	case *ast.SliceExpr:
		return c.base(e.X)
	case *ast.StarExpr:
		v, _ = c.base(e.X)
		indirect = true
	}
	return v, indirect
}

// withoutAddress returns x for &x, and any other expression as it is.
func withoutAddress(e ast.Expr) ast.Expr {
	if address, ok := ast.Unparen(e).(*ast.UnaryExpr); ok && address.Op == token.AND {
		return address.X
	}
	return e
}

// receiver stands for the receiver of a method where the index of a parameter is expected.
const receiver = -1

// argument returns what a call passes for parameter i, or nil.
func (c *checker) argument(call *ast.CallExpr, i int) ast.Expr {
	if fun, ok := ast.Unparen(call.Fun).(*ast.SelectorExpr); ok && c.info.Selections[fun] != nil {
		if c.info.Selections[fun].Kind() == types.MethodExpr {
			i++
		} else if i == receiver {
			return fun.X
		}
	}
	if i < 0 || i >= len(call.Args) {
		return nil
	}
	return call.Args[i]
}

// signature returns the type of a function declaration or literal; nil for other nodes.
func (c *checker) signature(n ast.Node) *types.Signature {
	var s *types.Signature
	switch n := n.(type) {
	case *ast.FuncDecl:
		s, _ = c.info.TypeOf(n.Name).(*types.Signature)
	case *ast.FuncLit:
		s, _ = c.info.TypeOf(n).(*types.Signature)
	}
	return s
}

// is reports whether the underlying type of t is a T. For a type parameter it asks the constraint.
func is[T types.Type](t types.Type) bool {
	if t == nil {
		return false
	}
	switch t := t.Underlying().(type) {
	case T:
		return true
	case *types.Union:
		return is[T](t.Term(0).Type())
	case *types.Interface:
		for embedded := range t.EmbeddedTypes() {
			if is[T](embedded) {
				return true
			}
		}
	}
	return false
}

// typeName returns the declaration of the named type that t is or points to, or nil.
func typeName(t types.Type) types.Object {
	if p, ok := types.Unalias(t).(*types.Pointer); ok {
		t = p.Elem()
	}
	if named, ok := types.Unalias(t).(*types.Named); ok {
		return named.Obj()
	}
	return nil
}

func isGlobal(object types.Object) bool {
	v, ok := object.(*types.Var)
	return ok && v != nil && v.Pkg() != nil && v.Pkg().Scope().Lookup(v.Name()) == object
}

func contains(n ast.Node, pos token.Pos) bool { return n.Pos() <= pos && pos < n.End() }

// localName returns "Type.Method" for a method, and otherwise the plain name.
func localName(object types.Object) string {
	if f, ok := object.(*types.Func); ok && f.Signature().Recv() != nil {
		if t := typeName(f.Signature().Recv().Type()); t != nil {
			return t.Name() + "." + f.Name()
		}
	}
	return object.Name()
}

// shownName returns the name of a function or variable for messages.
func shownName(object types.Object) string {
	if _, function := object.(*types.Func); function && object.Pkg() != nil || isGlobal(object) {
		return object.Pkg().Name() + "." + localName(object)
	}
	return object.Name()
}
