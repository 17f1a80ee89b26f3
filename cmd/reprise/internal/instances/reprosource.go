package instances

import (
	"bytes"
	"cmp"
	"fmt"
	"go/ast"
	"go/build"
	"go/format"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"github.com/reprise-run/reprise/client"
)

// reproTest is the Go test that "reprise repro" writes.
type reproTest struct {
	Instance client.Instance
	Package  string
	// Stem is the ID of the instance, as names of files and functions can have it.
	Stem string
	// Registry is an expression for the registry. Without one, Fill may be a statement that fills a new one.
	Registry, Fill string
}

var reproTemplate = template.Must(template.New("").Parse(`package {{.Package}}

import (
	{{if .UsesContext}}"context"{{end}}
	"testing"

	{{if not .Registry}}"github.com/reprise-run/reprise"{{end}}
	"github.com/reprise-run/reprise/reprisetest"
)

// {{.Function}} replays the instance {{printf "%q of %q" .Instance.ID .Instance.Name}} with its recorded results.
// No activity runs.
func {{.Function}}(t *testing.T) {
	{{- if .Registry}}
	registry := {{.Registry}}
	{{- else}}
	registry := reprise.NewRegistry()
	{{or .Fill "// Bind the orchestrator here: reprise.Bind(registry, …)"}}
	{{- end}}
	reprisetest.Reproduce(t, registry, "{{.HistoryFile}}")
}
`))

var notInNames = regexp.MustCompile(`[^A-Za-z0-9]+`)

// newReproTest returns a test for the package in a directory. If registry is empty, it looks there for a
// function that makes or fills one.
func newReproTest(in client.Instance, dir, registry string) (reproTest, error) {
	pkg, err := build.ImportDir(dir, 0)
	if err != nil {
		return reproTest{}, fmt.Errorf("%w; name the Go package of the orchestrator with --dir; for code in another language, use \"reprise history\" instead", err)
	}
	stem := cmp.Or(strings.Trim(notInNames.ReplaceAllString(string(in.ID), "_"), "_"), "instance")
	test := reproTest{Instance: in, Package: pkg.Name, Stem: stem[:min(len(stem), 200)], Registry: registry}
	for _, name := range slices.Concat(pkg.GoFiles, pkg.TestGoFiles) {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return reproTest{}, err
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && f.Type.TypeParams == nil {
				test.consider(f)
			}
		}
	}
	return test, nil
}

const registryType = "*reprise.Registry"

// consider uses a function if it is the first that makes or fills a registry. Its other arguments are
// usually for activities, which do not run. So they get zero values.
func (t *reproTest) consider(f *ast.FuncDecl) {
	var args []string
	for _, param := range f.Type.Params.List {
		if _, variadic := param.Type.(*ast.Ellipsis); !variadic {
			args = append(args, slices.Repeat([]string{argumentOf(param.Type)}, max(len(param.Names), 1))...)
		}
	}
	call := fmt.Sprintf("%s(%s)", f.Name, strings.Join(args, ", "))
	switch {
	case slices.Contains(args, ""): // an argument has no safe value
	case slices.Contains(args, "registry"):
		if f.Type.Results == nil { // one that can fail probably starts a node with the registry
			t.Fill = cmp.Or(t.Fill, call)
		}
	case f.Type.Results.NumFields() == 1 && types.ExprString(f.Type.Results.List[0].Type) == registryType:
		t.Registry = cmp.Or(t.Registry, call)
	}
}

// argumentOf returns an argument of a type; empty if the syntax alone does not tell a safe one.
func argumentOf(typ ast.Expr) string {
	switch types.ExprString(typ) {
	case registryType:
		return "registry"
	case "*testing.T", "testing.TB":
		return "t"
	}
	switch typ := typ.(type) {
	case *ast.StarExpr, *ast.MapType:
		return "nil"
	case *ast.Ident:
		return fmt.Sprintf("*new(%s)", typ)
	case *ast.FuncType:
		return unusedActivity(typ)
	}
	return ""
}

// unusedActivity returns a function to bind as an activity, because a registry refuses nil. It returns
// nothing if the type is not that of an activity, or needs other packages than context.
func unusedActivity(typ *ast.FuncType) string {
	params, text := typ.Params.List, types.ExprString(typ)
	if len(params) == 0 || types.ExprString(params[0].Type) != "context.Context" || strings.Count(text, ".") > 1 {
		return ""
	}
	return text + ` { panic("a replay runs no activity") }`
}

var contextPackage = regexp.MustCompile(`\bcontext\.[A-Z]`)

// UsesContext reports whether the test must import package context.
func (t reproTest) UsesContext() bool { return contextPackage.MatchString(cmp.Or(t.Registry, t.Fill)) }

// Function returns the name of the test.
func (t reproTest) Function() string { return "TestRepro_" + t.Stem }

// HistoryFile returns where the history is, seen from the package.
func (t reproTest) HistoryFile() string { return "testdata/repro/" + t.Stem + ".json" }

func (t reproTest) source() ([]byte, error) {
	var text bytes.Buffer
	if err := reproTemplate.Execute(&text, t); err != nil {
		return nil, err
	}
	return format.Source(text.Bytes())
}
