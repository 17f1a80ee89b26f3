package compat

import (
	"bytes"
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/gcexportdata"

	"github.com/reprise-run/reprise/internal/testing/releases"
)

// withRooms has aliases of types in the packages below it. Unlike those of [homes], they may have other names there,
// so apidiff cannot compare them.
const withRooms = module + "/partition"

// checkRooms compares those types with the released ones. It returns their names, for the report of apidiff.
func checkRooms(t *testing.T, r releases.Release, old, today api) aliases {
	released, present := old.load(t), today.load(t)
	moved := aliasesIn(present)
	before := moved.facts(released)
	if sample := "Address has field Partition uint32"; !slices.Contains(before, sample) {
		t.Errorf("the check does not see %q in release %s", sample, r.Name)
	}
	for _, fact := range without(before, moved.facts(present)) {
		t.Errorf("breaks programs of release %s, in which %s", r.Name, fact)
	}
	return moved
}

func (a api) load(t *testing.T) *types.Package {
	p, err := gcexportdata.Read(bytes.NewReader(a[withRooms]), token.NewFileSet(), map[string]*types.Package{}, withRooms)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// aliases has the short name of each alias under two full names: its own, and that of its type.
type aliases map[string]string

func aliasesIn(p *types.Package) aliases {
	all := aliases{}
	for _, name := range p.Scope().Names() {
		o, isType := p.Scope().Lookup(name).(*types.TypeName)
		if !isType || !o.Exported() {
			continue
		}
		if target := types.Unalias(o.Type()).String(); strings.HasPrefix(target, p.Path()+"/internal/") {
			all[target], all[p.Path()+"."+name] = name, name
		}
	}
	return all
}

var (
	fullName      = regexp.MustCompile(`\w[\w./-]*\.\w+`)
	parameterName = regexp.MustCompile(`(\(|, )\w+ `)
)

// shorten replaces the full names in a text.
func (a aliases) shorten(text string) string {
	return fullName.ReplaceAllStringFunc(text, func(name string) string { return cmp.Or(a[name], name) })
}

// facts returns, sorted, what programs may rely on in the types with these names, and in their constants.
func (a aliases) facts(p *types.Package) (all []string) {
	for _, name := range p.Scope().Names() {
		o := p.Scope().Lookup(name)
		if !o.Exported() || a[o.Type().String()] == "" {
			continue
		}
		add := func(words ...any) {
			all = append(all, name+" "+parameterName.ReplaceAllString(a.shorten(strings.TrimSpace(fmt.Sprintln(words...))), "$1"))
		}
		if c, ok := o.(*types.Const); ok {
			add("is", c.Val())
			continue
		}
		if types.Comparable(o.Type()) {
			add("is comparable")
		}
		if s, ok := o.Type().Underlying().(*types.Struct); ok {
			for i := range s.NumFields() {
				if f := s.Field(i); f.Exported() {
					add("has field", f.Name(), f.Type(), s.Tag(i))
				}
			}
		} else {
			add("is", o.Type().Underlying())
		}
		for _, receiver := range []types.Type{o.Type(), types.NewPointer(o.Type())} {
			for m := range types.NewMethodSet(receiver).Methods() {
				if m.Obj().Exported() {
					add("has method", m.Obj().Name(), m.Type(), "on", receiver)
				}
			}
		}
	}
	slices.Sort(all)
	return all
}

func TestWhatBreaksMovedTypes(t *testing.T) {
	const released = "package p; type S struct{ A N; b int }; func (S) M(x N) {}; type N byte; const C N = 1; type I interface{ F() }"
	facts := func(source string) []string {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, "p.go", source, 0)
		if err != nil {
			t.Fatal(err)
		}
		p, err := new(types.Config).Check("p", files, []*ast.File{file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return aliases{"p.S": "S", "p.N": "N", "p.moved": "N", "p.I": "I"}.facts(p)
	}
	for change, breaks := range map[[2]string]bool{
		{"N byte", "N = moved; type moved byte"}: false,
		{"b int", "B string"}:                    false,
		{"x N", "y N"}:                           false,
		{"A N", "a N"}:                           true,
		{"A N", "A byte"}:                        true,
		{"b int", "b []int"}:                     true,
		{"(S)", "(*S)"}:                          true,
		{"x N", "x int"}:                         true,
		{"N byte", "N int"}:                      true,
		{"= 1", "= 2"}:                           true,
		{"F()", "F(); G()"}:                      true,
	} {
		if lost := without(facts(released), facts(strings.Replace(released, change[0], change[1], 1))); len(lost) > 0 != breaks {
			t.Errorf("%q loses %q", change, lost)
		}
	}
}
