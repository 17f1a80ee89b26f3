package reprisevet

import (
	"cmp"
	"go/ast"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// Analyzer reports code in orchestrators, and in the functions that they call, that may decide
// differently on replay, or that goes wrong after a cancellation.
var Analyzer = &analysis.Analyzer{
	Name: "reprisevet",
	Doc: `find code in orchestrators that may decide differently on replay

It reports the clock, goroutines, channels, locks, random numbers, the order of
maps, I/O, the environment, global variables that change, and contexts.
It also reports code that goes wrong after a cancellation.
To accept a finding, write "` + directive + ` REASON" on or above its line.`,
	URL:       "https://" + reprisePath + "/blob/main/docs/develop/analyzer.md",
	FactTypes: []analysis.Fact{new(summary)},
	Run:       run,
}

// checker analyzes one package. It is not safe for concurrent use.
type checker struct {
	pass *analysis.Pass
	info *types.Info
	// library is true in a module that the user's module depends on.
	library bool
	ignored spans
	// units is in the order of the source, so that each run finds the same chains.
	units  []*unit
	unitOf map[types.Object]*unit
	// written has, for each global variable that this package changes, one place that does it.
	written map[*types.Var]ast.Node
}

func run(pass *analysis.Pass) (any, error) {
	if isStandard(pass) || pass.Pkg.Path() == reprisePath {
		return nil, nil
	}
	c := &checker{
		pass:    pass,
		info:    pass.TypesInfo,
		library: pass.Module != nil && pass.Module.Version != "",
		ignored: readDirectives(pass),
		unitOf:  map[types.Object]*unit{},
		written: map[*types.Var]ast.Node{},
	}
	c.findUnits()
	c.linkUsers()
	c.settle(c.summarizeWrites)
	c.findWrittenGlobals()
	c.settle(c.summarizeCalls)
	c.settle(c.summarizeOrder)
	c.settle(c.summarizeHazards)
	for _, u := range c.units {
		if u.orchestrator {
			c.report(u)
		}
		c.export(u)
	}
	if !c.library {
		c.checkCancellations()
	}
	return nil, nil
}

// report reports the hazards of an orchestrator, each kind at most once in a line.
func (c *checker) report(u *unit) {
	type key struct {
		line int
		kind kind
	}
	reported := map[key]bool{}
	found := c.findHazards(u)
	slices.SortStableFunc(found, func(a, b finding) int { return cmp.Compare(a.pos, b.pos) })
	for _, f := range found {
		if k := (key{c.pass.Fset.Position(f.pos).Line, f.Kind}); !reported[k] {
			reported[k] = true
			c.pass.Report(analysis.Diagnostic{Pos: f.pos, Message: f.message()})
		}
	}
}

// isStandard reports whether the package belongs to the standard library. The path alone does
// not tell: a user's module may be called "shop".
func isStandard(pass *analysis.Pass) bool {
	if pass.Module != nil && pass.Module.Path != "" {
		return pass.Module.Path == "std"
	}
	first, _, _ := strings.Cut(pass.Pkg.Path(), "/")
	return !strings.Contains(first, ".") && !strings.HasPrefix(first, "command-line-arguments")
}
