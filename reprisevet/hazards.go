package reprisevet

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

func (c *checker) summarizeHazards(u *unit) (grown bool) {
	// An orchestrator gets its own report, so its callers need none. But nobody sees the reports of a library.
	if u.orchestrator && !c.library {
		return false
	}
	for _, f := range c.findHazards(u) {
		if !slices.ContainsFunc(u.Hazards, func(h hazard) bool { return h.Kind == f.Kind }) {
			u.Hazards = append(u.Hazards, f.hazard)
			grown = true
		}
	}
	return grown
}

func (c *checker) findHazards(u *unit) []finding {
	w := hazardWalk{checker: c, unit: u, wanted: c.wantedIn(u)}
	w.walk(u.code)
	for _, f := range u.misordered {
		w.keep(f)
	}
	return w.found
}

// wantedIn returns the kinds of hazards that matter to the users of u.
func (c *checker) wantedIn(u *unit) kind {
	wanted := ^kind(0)
	if c.library && !u.orchestrator {
		wanted = libraryKinds
	}
	if v, ok := u.object.(*types.Var); ok {
		switch {
		case is[*types.Signature](v.Type()):
			// It matters what the function does, but not how it was made.
			if _, made := u.code.(*ast.CallExpr); made {
				wanted &= libraryKinds &^ goroutine
			}
		case c.library: // libraries read the environment for switches such as debug output
			wanted = random
		case is[*types.Pointer](v.Type()), types.IsInterface(v.Type()):
			wanted = valueKinds &^ clock // objects such as metrics note when they were made
		default:
			wanted = valueKinds
		}
	}
	return wanted
}

// hazardWalk collects the hazards of one unit.
type hazardWalk struct {
	*checker
	unit   *unit
	wanted kind
	found  []finding
}

func (w *hazardWalk) walk(n ast.Node) { ast.Inspect(n, w.visit) }

func (w *hazardWalk) visit(n ast.Node) (descend bool) {
	w.globalWrites(n)
	switch n := n.(type) {
	case *ast.FuncLit:
		return w.runsHere(n)
	case *ast.CallExpr:
		w.call(n)
		return false
	case *ast.Ident:
		// A function that is passed on will probably be called, unless it is an activity.
		if object := w.named(n); object != nil && !takes(object.Type(), activityTypes) {
			w.use(n, object)
		}
	case *ast.GoStmt:
		w.add(n, goroutine, "go statement")
		return false
	case *ast.SelectStmt:
		w.selectStatement(n)
		return false
	case *ast.SendStmt:
		w.add(n, channel, "send to "+types.ExprString(n.Chan))
	case *ast.UnaryExpr:
		if n.Op == token.ARROW {
			w.receive(n.X)
		}
	case *ast.RangeStmt:
		if is[*types.Chan](w.info.TypeOf(n.X)) {
			w.receive(n.X)
		}
	}
	return true
}

// runsHere reports whether a function literal counts as part of the unit.
func (w *hazardWalk) runsHere(literal *ast.FuncLit) bool {
	if w.isOrchestrator(literal) {
		return w.unit.orchestrator // otherwise it is a unit of its own
	}
	if literal == w.unit.code || isCalled(w.unit.code, literal) {
		return true
	}
	return !w.isData() && !takes(w.info.TypeOf(literal), activityTypes)
}

// isData reports whether the unit is a variable that is no function. Reading it does not call the
// functions in it.
func (w *hazardWalk) isData() bool {
	return w.unit.object != nil && !is[*types.Signature](w.unit.object.Type())
}

func (w *hazardWalk) call(call *ast.CallExpr) {
	callee := w.named(call.Fun)
	if skippedOnReplay.has(callee) || w.library && lazySetup.has(callee) {
		return
	}
	on := w.argument(call, receiver)
	if callee == nil {
		w.walk(call.Fun)
	} else if owner := w.named(on); !logFiles.has(owner) && !w.summaryOf(owner).Ignored {
		w.use(call.Fun, callee)
	}
	if on != nil {
		w.walk(on)
	}
	before := w.wanted
	switch {
	case channelBuiltins.has(callee) && is[*types.Chan](w.info.TypeOf(call.Args[0])):
		w.add(call, channel, types.ExprString(call))
	case logging.has(callee): // what only goes into a log decides nothing
		w.wanted &^= smuggledContext | clock | environment
	case queryHandling.has(callee): // queries are not replayed
		w.wanted &^= clock | environment
	}
	for _, arg := range call.Args {
		w.walk(arg)
	}
	w.wanted = before
}

// use handles the mention of a function or variable.
func (w *hazardWalk) use(at ast.Expr, object types.Object) {
	v, variable := object.(*types.Var)
	_, function := object.(*types.Func)
	mayRun := function && (!w.isData() || isCalled(w.unit.code, at))
	if !variable && !mayRun {
		return
	}
	if k := forbiddenKind(object); k != 0 {
		w.add(at, k, shownName(object))
		return
	}
	s := w.summaryOf(object)
	if s.Ignored || loggerTypes.has(typeName(object.Type())) {
		return
	}
	if variable {
		w.read(at, v, s)
		if contains(w.unit.code, v.Pos()) {
			return // the walk passes its value anyway
		}
	}
	// A call over the network moves into an activity as a whole, so its timers and locks are only noise.
	if i := slices.IndexFunc(s.Hazards, func(h hazard) bool { return h.Kind == network }); i >= 0 {
		s.Hazards = s.Hazards[i : i+1]
	}
	for _, h := range s.Hazards {
		h.Chain = slices.Concat([]string{shownName(object)}, h.Chain)
		w.keep(finding{h, at.Pos()})
	}
}

func (w *hazardWalk) read(at ast.Node, v *types.Var, s summary) {
	switch t := typeName(v.Type()); {
	case contextType.has(t):
		// A local context, or one that a helper is given, is reported where it comes from.
		if v.IsField() || !contains(w.unit.code, v.Pos()) || w.unit.orchestrator && v.Kind() == types.ParamVar {
			w.add(at, smuggledContext, shownName(v))
		}
	case generatorTypes.has(t):
		// A field or a parameter may hold o.Rand().
		if isGlobal(v) || w.unit.orchestrator && v.Kind() == types.LocalVar && !contains(w.unit.code, v.Pos()) {
			w.add(at, random, "shared generator "+shownName(v))
		}
	case descriptorTypes.has(t): // harmless, even if it is written
	case s.Written != "":
		w.add(at, global, "read of "+shownName(v)+", written at "+s.Written)
	case w.written[v] != nil:
		w.add(at, global, "read of "+shownName(v)+", written at "+w.place(w.written[v].Pos()))
	}
}

func (w *hazardWalk) globalWrites(n ast.Node) {
	if w.wanted&global == 0 {
		return
	}
	for _, change := range w.writesOf(n) {
		if v := change.variable; isGlobal(v) && !w.summaryOf(v).Ignored {
			w.add(n, global, "write to "+shownName(v))
		}
	}
}

// selectStatement reports the statement as a whole, and not the channel of each case.
func (w *hazardWalk) selectStatement(n *ast.SelectStmt) {
	w.add(n, selection, "select statement")
	for _, clause := range n.Body.List {
		for _, statement := range clause.(*ast.CommClause).Body {
			w.walk(statement)
		}
	}
}

func (w *hazardWalk) receive(from ast.Expr) {
	if call, ok := from.(*ast.CallExpr); ok && channelSources.has(w.named(call.Fun)) {
		return // the timer or context is reported, with better advice
	}
	w.add(from, channel, "receive from "+types.ExprString(from))
}

func (w *hazardWalk) add(at ast.Node, k kind, cause string) { w.keep(w.findingAt(at.Pos(), k, cause)) }

func (w *hazardWalk) keep(f finding) {
	if w.wanted&f.Kind != 0 && !w.ignored.cover(f.pos) {
		w.found = append(w.found, f)
	}
}
