package reprisevet

import (
	"cmp"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
)

// summarizeCalls finds out whether a function makes a durable call, and whether it sorts.
func (c *checker) summarizeCalls(u *unit) (grown bool) {
	if u.object == nil || !is[*types.Signature](u.object.Type()) {
		return false
	}
	if u.Durable == nil {
		u.Durable = c.durableIn(u.code)
		grown = u.Durable != nil
	}
	for call := range all[*ast.CallExpr](u.code) {
		if !u.Sorts && c.summaryOf(c.named(call.Fun)).Sorts {
			u.Sorts, grown = true, true
		}
	}
	return grown
}

// durableIn returns a chain of calls from code to a durable call, or nil.
func (c *checker) durableIn(code ast.Node) (chain []string) {
	for n := range ast.Preorder(code) {
		switch n := n.(type) {
		case *ast.CallExpr:
			chain = c.durableCall(n)
		case *ast.Ident:
			chain = c.durableFunction(c.named(n))
		}
		if chain != nil {
			break
		}
	}
	return chain
}

// durableCall returns a chain of calls from this call to a durable one, or nil.
func (c *checker) durableCall(call *ast.CallExpr) []string {
	callee := c.named(call.Fun)
	// Unknown code that gets the orchestration will probably use it.
	if isDurable(callee) || !c.knowsCode(callee) && c.info.Types[call.Fun].IsValue() && takes(c.info.TypeOf(call.Fun), durableTypes) {
		return []string{types.ExprString(call.Fun)}
	}
	return c.durableFunction(callee)
}

// knowsCode reports whether it is certain which code a call of callee runs.
func (c *checker) knowsCode(callee types.Object) bool {
	if f, ok := callee.(*types.Func); ok {
		recv := f.Signature().Recv()
		return recv == nil || !types.IsInterface(recv.Type())
	}
	u := c.unitOf[callee]
	return u != nil && c.signature(u.code) != nil
}

// durableFunction returns a chain of calls from a function to a durable call, or nil.
func (c *checker) durableFunction(object types.Object) []string {
	if object == nil || !is[*types.Signature](object.Type()) {
		return nil
	}
	if rest := c.summaryOf(object).Durable; rest != nil || isDurable(object) {
		return slices.Concat([]string{shownName(object)}, rest)
	}
	return nil
}

// summarizeOrder follows the order of maps through a function. It reads the code from top to bottom
// and ignores branches, so a sort in any branch counts.
func (c *checker) summarizeOrder(u *unit) (grown bool) {
	before := u.summary
	u.misordered = nil
	w := orderWalk{checker: c, unit: u, unordered: map[slot]bool{}}
	ast.Inspect(u.code, w.visit)
	return u.Unordered != before.Unordered || u.Visits != before.Visits
}

// slot is a variable, or a part of it such as batch.keys.
type slot struct {
	variable *types.Var
	text     string
}

func (s slot) includes(part slot) bool {
	return s.variable == part.variable && strings.HasPrefix(part.text+".", s.text+".")
}

// orderWalk is a position in a function. Loops and literals continue with a copy.
type orderWalk struct {
	*checker
	unit *unit
	// unordered has the slots whose content is now in the order of a map. All copies share it.
	unordered map[slot]bool
	// loop is the innermost loop around the position that runs in the order of a map, or nil.
	loop *ast.RangeStmt
	// nested is true in a function literal inside the unit.
	nested bool
}

func (w orderWalk) visit(n ast.Node) (descend bool) {
	switch n := n.(type) {
	case *ast.FuncLit:
		if w.unit.orchestrator || !w.isOrchestrator(n) {
			w.nested = n != w.unit.code
			ast.Inspect(n.Body, w.visit)
		}
		return false
	case *ast.RangeStmt:
		w.rangeLoop(n)
		return false
	case *ast.AssignStmt:
		w.assign(n.Lhs, n.Tok, n.Rhs)
		return false
	case *ast.ValueSpec:
		var targets []ast.Expr
		for _, name := range n.Names {
			targets = append(targets, name)
		}
		w.assign(targets, token.DEFINE, n.Values)
		return false
	case *ast.CallExpr:
		w.call(n)
	case *ast.ReturnStmt:
		w.returns(n)
	}
	return true
}

func (w orderWalk) rangeLoop(loop *ast.RangeStmt) {
	ast.Inspect(loop.X, w.visit)
	// Without a key or a value, all rounds are alike.
	if loop.Key != nil && !w.ignored.cover(loop.Pos()) && (is[*types.Map](w.info.TypeOf(loop.X)) || w.isUnordered(loop.X)) {
		if chain := w.durableIn(loop.Body); chain != nil {
			w.add(loop, "range over "+types.ExprString(loop.X), chain)
			return
		}
		w.loop = loop
	}
	ast.Inspect(loop.Body, w.visit)
}

func (w orderWalk) assign(targets []ast.Expr, operator token.Token, values []ast.Expr) {
	for _, value := range values {
		ast.Inspect(value, w.visit)
	}
	for i, target := range targets {
		value, t := valueAt(values, i), w.info.TypeOf(target)
		if element, ok := target.(*ast.IndexExpr); ok { // keys[next] = key
			if is[*types.Slice](w.info.TypeOf(element.X)) && w.outlivesLoop(element.X) && w.countsRounds(element.Index) {
				w.unordered[w.slotOf(element.X)] = true
			}
			continue
		}
		if t == nil || i >= len(values) && !is[*types.Slice](t) {
			continue // such as the error of a call
		}
		call, _ := value.(*ast.CallExpr)
		grows := call != nil && appender.has(w.named(call.Fun)) ||
			operator == token.ADD_ASSIGN && types.Identical(t.Underlying(), types.Typ[types.String])
		if w.outlivesLoop(target) && (grows || w.picksAny(value)) || w.isUnordered(value) {
			w.unordered[w.slotOf(target)] = true
		} else if !grows {
			w.forget(target)
		}
	}
}

func (w orderWalk) outlivesLoop(e ast.Expr) bool {
	v, _ := w.base(e)
	return w.loop != nil && v != nil && !contains(w.loop, v.Pos())
}

// picksAny reports whether value is the key or value of the loop, and is assigned before any
// condition. After a condition, the loop probably searches for one certain item.
func (w orderWalk) picksAny(value ast.Expr) bool {
	v := w.named(value)
	first, assigns := w.loop.Body.List[0].(*ast.AssignStmt)
	return v != nil && assigns && first.Tok == token.ASSIGN && contains(first, value.Pos()) && contains(w.loop, v.Pos())
}

// countsRounds reports whether index is a counter that the loop increments or decrements.
func (w orderWalk) countsRounds(index ast.Expr) bool {
	for step := range all[*ast.IncDecStmt](w.loop) {
		if w.outlivesLoop(index) && w.slotOf(step.X) == w.slotOf(index) {
			return true
		}
	}
	return false
}

func (w orderWalk) call(call *ast.CallExpr) {
	callee := w.named(call.Fun)
	s := w.summaryOf(callee)
	if s.Sorts {
		w.forgetSorted(call)
		return
	}
	if textWriters.has(callee) {
		if text := withoutAddress(cmp.Or(w.argument(call, receiver), w.argument(call, 0))); w.outlivesLoop(text) {
			w.unordered[w.slotOf(text)] = true
		}
	}
	if v, ok := callee.(*types.Var); ok && v.Kind() == types.ParamVar && w.loop != nil {
		w.unit.Visits = true
	}
	for _, arg := range call.Args {
		if w.isUnordered(arg) {
			w.add(arg, "unsorted "+types.ExprString(arg), w.durableCall(call))
		} else if s.Visits && is[*types.Signature](w.info.TypeOf(arg)) {
			w.add(call, "callback of "+shownName(callee), w.durableIn(arg))
		}
	}
}

// forgetSorted forgets the operands of a call that sorts, also in wrappers such as sort.Reverse(byName(keys)).
func (w orderWalk) forgetSorted(call *ast.CallExpr) {
	for i := receiver; i < len(call.Args); i++ {
		switch operand := withoutAddress(w.argument(call, i)).(type) {
		case nil:
		case *ast.CallExpr:
			if _, builtin := w.named(operand.Fun).(*types.Builtin); !builtin {
				w.forgetSorted(operand)
			}
		case *ast.CompositeLit, *ast.SliceExpr:
			for e := range all[ast.Expr](operand) {
				w.forget(e)
			}
		default:
			w.forget(operand)
		}
	}
}

func (w orderWalk) returns(n *ast.ReturnStmt) {
	if w.nested {
		return
	}
	// Only the first result counts: the others are mostly errors and flags.
	if len(n.Results) > 0 {
		w.unit.Unordered = w.unit.Unordered || w.isUnordered(n.Results[0])
	} else if s := w.signature(w.unit.code); s != nil && s.Results().Len() > 0 {
		first := s.Results().At(0)
		w.unit.Unordered = w.unit.Unordered || w.unordered[slot{first, first.Name()}]
	}
}

// isUnordered reports whether the value of e depends on the order of a map.
func (w orderWalk) isUnordered(e ast.Expr) bool {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident, *ast.SelectorExpr:
		for part := range w.unordered {
			if part.variable != nil && w.slotOf(e).includes(part) {
				return true
			}
		}
	case *ast.IndexExpr:
		return w.isUnordered(e.X)
	case *ast.SliceExpr:
		emptied := e.High != nil && types.ExprString(e.High) == "0"
		return !emptied && w.isUnordered(e.X)
	case *ast.UnaryExpr:
		return w.isUnordered(e.X)
	case *ast.KeyValueExpr:
		return w.isUnordered(e.Value)
	case *ast.CompositeLit:
		return slices.ContainsFunc(e.Elts, w.isUnordered)
	case *ast.CallExpr:
		if w.ignored.cover(e.Pos()) {
			return false
		}
		callee := w.named(e.Fun)
		if orderKeepers.has(callee) || w.info.Types[e.Fun].IsType() {
			return w.isUnordered(w.argument(e, receiver)) || slices.ContainsFunc(e.Args, w.isUnordered)
		}
		s := w.summaryOf(callee)
		return s.Unordered || s.Visits && is[*types.Signature](w.info.TypeOf(e))
	}
	return false
}

func (w orderWalk) slotOf(e ast.Expr) slot {
	v, _ := w.base(e)
	return slot{v, types.ExprString(e)}
}

func (w orderWalk) forget(e ast.Expr) {
	maps.DeleteFunc(w.unordered, func(part slot, _ bool) bool { return w.slotOf(e).includes(part) })
}

// add records that something in the order of a map reaches a durable call, if chain leads to one.
func (w orderWalk) add(at ast.Node, what string, chain []string) {
	if chain != nil {
		w.unit.misordered = append(w.unit.misordered, w.findingAt(at.Pos(), mapOrder, what+" reaches "+strings.Join(chain, " -> ")))
	}
}
