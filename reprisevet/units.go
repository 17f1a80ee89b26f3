package reprisevet

import (
	"go/ast"
	"go/types"
	"reflect"
	"slices"
)

// unit is a piece of code that has a summary: a declared function, a global variable, a local
// variable that holds a function, or a function literal that is an orchestrator. Other literals
// count as part of the code around them.
type unit struct {
	object types.Object // nil for a literal
	// code is the function, or the first value of the variable, or else its name.
	code         ast.Node
	orchestrator bool
	// users has the units of this package that mention this one.
	users []*unit
	// misordered has the places where the order of a map reaches a durable call.
	misordered []finding
	summary
}

// summary is what users of a unit need to know. Its fields are exported for encoding/gob.
type summary struct {
	// Hazards has at most one example of each kind.
	Hazards []hazard
	// Writes has the indexes of the parameters through which the function changes its caller's data.
	Writes []int
	// Durable is a chain of calls that ends in a durable call; nil if there is none.
	Durable []string
	// Sorts is true if the function sorts something.
	Sorts bool
	// Unordered is true if the function returns something in the order of a map.
	Unordered bool
	// Visits is true if the function calls a callback, or yields, in the order of a map.
	Visits bool
	// Written is a place that changes the global variable after initialization.
	Written string
	// Ignored is true if a directive covers the declaration.
	Ignored bool
}

// AFact makes a summary an analysis.Fact.
func (*summary) AFact() {}

func (c *checker) findUnits() {
	for _, file := range c.pass.Files {
		ast.PreorderStack(file, nil, func(n ast.Node, around []ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				c.addUnit(c.info.Defs[n.Name], n).orchestrator = c.isOrchestrator(n)
			case *ast.FuncLit:
				if c.isOrchestrator(n) && !slices.ContainsFunc(around, c.isOrchestrator) {
					c.units = append(c.units, &unit{code: n, orchestrator: true})
				}
			case *ast.ValueSpec:
				for i, name := range n.Names {
					c.addVariable(name, valueAt(n.Values, i))
				}
			case *ast.AssignStmt:
				for i, target := range n.Lhs {
					if name, ok := target.(*ast.Ident); ok && !isGlobal(c.info.ObjectOf(name)) {
						c.addVariable(name, valueAt(n.Rhs, i))
					}
				}
			}
			return true
		})
	}
}

func (c *checker) addVariable(name *ast.Ident, value ast.Expr) {
	v, ok := c.info.ObjectOf(name).(*types.Var)
	switch {
	case !ok || c.unitOf[v] != nil:
	case isGlobal(v) && value == nil:
		c.addUnit(v, name)
	case isGlobal(v), value != nil && v.Kind() == types.LocalVar && is[*types.Signature](v.Type()):
		c.addUnit(v, value)
	}
}

func (c *checker) addUnit(object types.Object, code ast.Node) *unit {
	u := &unit{object: object, code: code}
	c.units = append(c.units, u)
	if object != nil {
		u.Ignored = c.ignored.cover(object.Pos())
		c.unitOf[object] = u
	}
	return u
}

func (c *checker) linkUsers() {
	for _, u := range c.units {
		seen := map[*unit]bool{}
		for name := range all[*ast.Ident](u.code) {
			if used := c.unitOf[c.named(name)]; used != nil && !seen[used] {
				seen[used] = true
				used.users = append(used.users, u)
			}
		}
	}
}

// settle calls step for each unit, and again for the users of a unit whose summary has grown.
// This ends even with recursion, because summaries never shrink and their size is bounded.
func (c *checker) settle(step func(*unit) (grown bool)) {
	queue := slices.Clone(c.units)
	done := map[*unit]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		u := queue[0]
		done[u] = true
		if !step(u) {
			continue
		}
		for _, user := range u.users {
			if done[user] {
				done[user] = false
				queue = append(queue, user)
			}
		}
	}
}

// summaryOf returns what is known about a function or variable of any package. object may be nil.
func (c *checker) summaryOf(object types.Object) summary {
	if u := c.unitOf[object]; u != nil {
		return u.summary
	}
	if object == nil || object.Pkg() == nil || object.Pkg() == c.pass.Pkg {
		return summary{}
	}
	var s summary
	if c.pass.ImportObjectFact(object, &s) {
		return s
	}
	return knownSummary(object)
}

func (c *checker) export(u *unit) {
	_, function := u.object.(*types.Func)
	if (function || isGlobal(u.object)) && u.object.Exported() && !reflect.ValueOf(u.summary).IsZero() {
		s := u.summary // a copy, so that the fact does not keep the syntax tree in memory
		c.pass.ExportObjectFact(u.object, &s)
	}
}
