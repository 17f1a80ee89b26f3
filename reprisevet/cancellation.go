package reprisevet

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// These checks find code that replays, but goes wrong after a cancellation or a failure.
// Each looks at one function, so they need no summaries. They leave test files alone, which often ignore errors on purpose.

var (
	// waits return an error if what they wait for has not happened.
	waits = names{reprisePath: "Race First Any WithTimeout Event.Await Orchestration.Sleep* Orchestration.WaitUntil " +
		"Channel.Receive Channel.Send Mutex.Lock Semaphore.Acquire WaitGroup.Wait",
		reprisePath + "/oldruns": "Select"}
	// waitFutures return the future of such a wait.
	waitFutures = names{reprisePath: "Orchestration.Timer Event.Receive Update.Receive"}
	// blocks have an effect only on what their function does with its own orchestration.
	blocks = names{reprisePath: "Orchestration.Shielded Orchestration.Within Orchestration.Background"}
	// steps are refused in a canceled scope.
	steps = names{reprisePath: "Activity.Call Activity.Start Orchestrator.Call Orchestrator.Start Operation.Call Operation.Start"}
	// inAnyScope are the durable calls for which an outer orchestration is no mistake.
	inAnyScope = names{reprisePath: "Future.* Saga.* Orchestration.Cancel Orchestration.NewID Orchestration.Rand " +
		"Orchestration.Patched Orchestration.DeprecatePatch Orchestrator.ContinueAsNew Event.Send Event.TryReceive Operation.Signal Stream.*"}
)

// site is a call, and the nodes around it from the outermost on.
type site struct {
	*ast.CallExpr
	callee types.Object // may be nil
	around []ast.Node
}

func (c *checker) checkCancellations() {
	for _, file := range c.pass.Files {
		if strings.HasSuffix(c.pass.Fset.File(file.Pos()).Name(), "_test.go") {
			continue
		}
		ast.PreorderStack(file, nil, func(n ast.Node, around []ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && !c.ignored.cover(call.Pos()) {
				c.checkCall(site{call, c.named(call.Fun), around})
			}
			return true
		})
	}
}

func (c *checker) checkCall(s site) {
	report := func(k kind, cause string) {
		c.pass.Reportf(s.Pos(), "%s", c.findingAt(s.Pos(), k, cause).message())
	}
	switch block, outer := c.outerOrchestration(s); {
	case outer != nil:
		report(outerScope, outer.Name+" in "+block.Name())
	case c.isWait(s) && s.dropsError() && !c.endsFunction(s) && !c.heedsCancellation(s):
		report(droppedError, shownName(s.callee))
	case steps.has(s.callee) && c.isDeferred(s) && !c.isShielded(s):
		report(unshieldedCleanup, shownName(s.callee))
	case isAPI(s.callee, "Saga.Compensate") && c.isDeferred(s) && c.missesResult(s):
		report(otherError, shownName(s.callee))
	}
}

func isAPI(object types.Object, name string) bool { return names{reprisePath: name}.has(object) }

// function returns the index in s.around of the innermost function, or -1.
func (c *checker) function(s site) int {
	for i, n := range slices.Backward(s.around) {
		if c.signature(n) != nil {
			return i
		}
	}
	return -1
}

// givenTo returns the function to which s.around[i] is passed as a literal, or nil.
func (c *checker) givenTo(s site, i int) types.Object {
	if _, literal := s.around[i].(*ast.FuncLit); literal {
		if call, ok := s.around[i-1].(*ast.CallExpr); ok {
			return c.named(call.Fun)
		}
	}
	return nil
}

// isShielded reports whether no cancellation reaches a call.
func (c *checker) isShielded(s site) bool {
	for i, n := range slices.Backward(s.around) {
		if c.isOrchestrator(n) {
			return isAPI(c.givenTo(s, i), "Orchestration.Shielded Saga.OnFailure")
		}
	}
	return false
}

// heedsCancellation reports whether a call is shielded, or Canceled is called in its statement, in the next one, or in
// the condition of the loop that it ends.
func (c *checker) heedsCancellation(s site) bool {
	asks := func(n ast.Node, after token.Pos) bool {
		for call := range all[*ast.CallExpr](n) {
			if call.Pos() > after && isAPI(c.named(call.Fun), "Orchestration.Canceled") {
				return true
			}
		}
		return false
	}
	rest, at := s.statements()
	if len(rest) == 1 {
		if loop, ok := s.around[at-1].(*ast.ForStmt); ok && loop.Cond != nil && asks(loop.Cond, token.NoPos) {
			return true
		}
	}
	return c.isShielded(s) || slices.ContainsFunc(rest[:min(len(rest), 2)], func(n ast.Stmt) bool { return asks(n, s.Pos()) })
}

// statements returns the statement of a call and those after it, and the index of their list in s.around.
func (s site) statements() ([]ast.Stmt, int) {
	for at, n := range slices.Backward(s.around) {
		var list []ast.Stmt
		switch n := n.(type) {
		case *ast.BlockStmt:
			list = n.List
		case *ast.CaseClause:
			list = n.Body
		}
		if i := slices.IndexFunc(list, func(n ast.Stmt) bool { return contains(n, s.Pos()) }); i >= 0 {
			return list[i:], at
		}
	}
	return nil, 0
}

func (c *checker) isWait(s site) bool {
	if isAPI(s.callee, "Future.Await") {
		start, ok := c.argument(s.CallExpr, receiver).(*ast.CallExpr)
		return ok && waitFutures.has(c.named(start.Fun))
	}
	return waits.has(s.callee)
}

func (s site) dropsError() bool {
	switch parent := s.around[len(s.around)-1].(type) {
	case *ast.ExprStmt:
		return true
	case *ast.AssignStmt:
		return len(parent.Rhs) == 1 && isBlank(parent.Lhs[len(parent.Lhs)-1])
	case *ast.ValueSpec:
		return len(parent.Values) == 1 && isBlank(parent.Names[len(parent.Names)-1])
	}
	return false
}

func isBlank(e ast.Expr) bool {
	name, ok := e.(*ast.Ident)
	return ok && name.Name == "_"
}

// endsFunction reports whether a call is the last statement of a function literal, such as that of a coroutine.
func (c *checker) endsFunction(s site) bool {
	rest, at := s.statements()
	if len(rest) != 1 || rest[0] != s.around[len(s.around)-1] {
		return false
	}
	_, literal := s.around[at-1].(*ast.FuncLit)
	return literal
}

// outerOrchestration returns the innermost block around a call, and an orchestration of the call from outside it.
func (c *checker) outerOrchestration(s site) (block types.Object, outer *ast.Ident) {
	if s.callee == nil || inAnyScope.has(s.callee) || !isDurable(s.callee) && c.summaryOf(s.callee).Durable == nil && !isAPI(s.callee, "Orchestration.Scope") {
		return nil, nil
	}
	for i, n := range slices.Backward(s.around) {
		if block = c.givenTo(s, i); !blocks.has(block) {
			continue
		}
		for arg := receiver; arg < len(s.Args); arg++ {
			name, ok := c.argument(s.CallExpr, arg).(*ast.Ident)
			if ok && isAPI(typeName(c.info.TypeOf(name)), "Orchestration") && !contains(n, c.info.ObjectOf(name).Pos()) {
				return block, name
			}
		}
		break
	}
	return nil, nil
}

// isDeferred reports whether a call is deferred, or is in a deferred literal.
func (c *checker) isDeferred(s site) bool {
	if _, ok := s.around[len(s.around)-1].(*ast.DeferStmt); ok {
		return true
	}
	i := c.function(s)
	if i < 2 {
		return false
	}
	deferred, ok := s.around[i-2].(*ast.DeferStmt)
	return ok && deferred.Call.Fun == s.around[i]
}

// missesResult reports whether Compensate gets a local variable, although its function returns an error.
func (c *checker) missesResult(s site) bool {
	address, ok := c.argument(s.CallExpr, 1).(*ast.UnaryExpr)
	if !ok {
		return false
	}
	v, ok := c.named(address.X).(*types.Var)
	return ok && v.Kind() == types.LocalVar && c.signature(s.around[c.function(s)]).Results().Len() > 0
}
