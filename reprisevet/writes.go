package reprisevet

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// write is a change of a variable, or of data that it refers to (indirect).
type write struct {
	variable *types.Var
	indirect bool
}

// writesOf returns what the node itself changes, without the nodes inside it.
func (c *checker) writesOf(n ast.Node) []write {
	var found []write
	add := func(target ast.Expr, referred bool) {
		if v, indirect := c.base(target); v != nil && !c.ignored.cover(n.Pos()) {
			found = append(found, write{v, indirect || referred})
		}
	}
	switch n := n.(type) {
	case *ast.AssignStmt:
		for _, target := range n.Lhs {
			add(target, false)
		}
	case *ast.IncDecStmt:
		add(n.X, false)
	case *ast.RangeStmt:
		add(n.Key, false)
		add(n.Value, false)
	case *ast.CallExpr:
		callee := c.named(n.Fun)
		indexes := c.summaryOf(callee).Writes
		if i, ok := knownWrite(callee); ok {
			indexes = []int{i}
		}
		for _, i := range indexes {
			arg := c.argument(n, i)
			if target := withoutAddress(arg); target != arg {
				add(target, false)
			} else if t := c.info.TypeOf(arg); t != nil {
				add(arg, is[*types.Pointer](t) || is[*types.Map](t) || is[*types.Slice](t) || types.IsInterface(t))
			}
		}
	}
	return found
}

// summarizeWrites finds the parameters through which a function changes its caller's data.
func (c *checker) summarizeWrites(u *unit) (grown bool) {
	s := c.signature(u.code)
	if s == nil || c.library {
		return false
	}
	parameters := slices.Collect(s.Params().Variables())
	replaced := map[*types.Var]bool{} // as in items = slices.Clone(items)
	for n := range ast.Preorder(u.code) {
		for _, w := range c.writesOf(n) {
			i := slices.Index(parameters, w.variable)
			if w.variable == s.Recv() {
				i = receiver
			} else if i < 0 {
				continue
			}
			if !w.indirect {
				replaced[w.variable] = true
			} else if !replaced[w.variable] && !slices.Contains(u.Writes, i) {
				u.Writes = append(u.Writes, i)
				grown = true
			}
		}
	}
	return grown
}

// findWrittenGlobals finds the global variables that change after the package is initialized.
func (c *checker) findWrittenGlobals() {
	if c.library {
		return
	}
	for _, u := range c.units {
		for n := range ast.Preorder(u.code) {
			for _, w := range c.writesOf(n) {
				v := w.variable
				// A test may replace a setting that never changes in production.
				if !isGlobal(v) || c.written[v] != nil || c.inTest(n.Pos()) && !c.inTest(v.Pos()) {
					continue
				}
				if !c.runsLater(u, n.Pos(), map[*unit]bool{}) {
					continue
				}
				c.written[v] = n
				if declared := c.unitOf[v]; declared != nil {
					declared.Written = c.place(n.Pos())
				}
			}
		}
	}
}

// runsLater reports whether the code of u at pos may run after the package is initialized.
func (c *checker) runsLater(u *unit, pos token.Pos, asked map[*unit]bool) bool {
	if inFunctionValue(u, pos) {
		return true
	}
	f, ok := u.object.(*types.Func)
	if !ok || asked[u] || localName(f) == "init" {
		return false
	}
	asked[u] = true
	if f.Exported() || len(u.users) == 0 {
		return true
	}
	for _, user := range u.users {
		for name := range all[*ast.Ident](user.code) {
			if c.named(name) == f && (!isCalled(user.code, name) || c.runsLater(user, name.Pos(), asked)) {
				return true
			}
		}
	}
	return false
}

// inFunctionValue reports whether pos lies in a function literal of u that is not called on the spot.
func inFunctionValue(u *unit, pos token.Pos) bool {
	for literal := range all[*ast.FuncLit](u.code) {
		if contains(literal, pos) && !isCalled(u.code, literal) {
			return true
		}
	}
	return false
}

// isCalled reports whether code calls the function at this place, and waits for it.
func isCalled(code ast.Node, function ast.Expr) bool {
	for n := range ast.Preorder(code) {
		if start, ok := n.(*ast.GoStmt); ok && start.Call.Fun.End() == function.End() {
			return false
		}
		if call, ok := n.(*ast.CallExpr); ok && call.Fun.End() == function.End() {
			return true
		}
	}
	return false
}

func (c *checker) inTest(pos token.Pos) bool {
	return strings.HasSuffix(c.pass.Fset.Position(pos).Filename, "_test.go")
}
