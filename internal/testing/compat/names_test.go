package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
)

// TestReleasedNamesStay guards the names that are only text to apidiff: those of JSON fields, and those of
// calls between nodes.
func TestReleasedNamesStay(t *testing.T) {
	dose.FullOnly(t, "needs the history of the repository")
	withEachRelease(t, checkNames)
}

func checkNames(t *testing.T, r releases.Release, source string) {
	released := namesIn(t, os.DirFS(source))
	for _, sample := range []string{"call instance/start", "json client.Cluster formatLevel", "json cmd/reprise release"} {
		if !slices.Contains(released, sample) {
			t.Errorf("the check does not see %q in release %s", sample, r.Name)
		}
	}
	for _, name := range withoutRetired(without(released, namesIn(t, os.DirFS(root)))) {
		t.Errorf("release %s has this, and this code does not: %s", r.Name, name)
	}
}

// nodeCall matches the ways to declare the name of a call between nodes.
var nodeCall = regexp.MustCompile(`(?:\bMethod\(|\bMethod +=|\bmethod:) *"([^"]+)"`)

// private matches directories whose types nobody else uses.
var private = regexp.MustCompile(`(^|/)(internal|testdata|examples|bench|e2e)(/|$)`)

// commandRoom matches a private package of a command. What it prints counts as the command's.
var commandRoom = regexp.MustCompile(`^(cmd/\w+)/internal/\w+$`)

// namesIn returns the names in the source code of a tree, sorted.
func namesIn(t *testing.T, tree fs.FS) (names []string) {
	t.Helper()
	err := walk(tree, func(name string) error {
		if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, ".pb.go") {
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		for _, m := range nodeCall.FindAllSubmatch(text, -1) {
			names = append(names, "call "+string(m[1]))
		}
		dir := commandRoom.ReplaceAllString(path.Dir(name), "$1")
		if private.MatchString(dir) {
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err == nil {
			names = append(names, jsonNames(dir, file)...)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// jsonNames returns the JSON names in the exported types of a file. The types of a command are private and may be
// renamed, so its names count without their type.
func jsonNames(dir string, file *ast.File) (names []string) {
	add := func(owner string, within ast.Node) {
		for node := range ast.Preorder(within) {
			if field, ok := node.(*ast.Field); ok && field.Tag != nil {
				name, _, _ := strings.Cut(reflect.StructTag(strings.Trim(field.Tag.Value, "`")).Get("json"), ",")
				if name != "" && name != "-" {
					names = append(names, "json "+owner+" "+name)
				}
			}
		}
	}
	if file.Name.Name == "main" || path.Dir(dir) == "cmd" {
		add(dir, file)
		return names
	}
	for node := range ast.Preorder(file) {
		if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.IsExported() {
			add(dir+"."+spec.Name.Name, spec)
		}
	}
	return names
}

func TestNamesInSource(t *testing.T) {
	tagged := func(pkg, typ string) []byte {
		return []byte("package " + pkg + "\ntype " + typ + " struct { A int `json:\"a,omitempty\"`; B int `json:\"-\"` }\n")
	}
	got := namesIn(t, fstest.MapFS{
		"p/public.go":              {Data: tagged("p", "Public")},
		"p/private.go":             {Data: tagged("p", "private")},
		"cmd/d/internal/room/r.go": {Data: tagged("room", "row")},
		"cmd/c/main.go":            {Data: tagged("main", "row")},
		"internal/i/i.go":          {Data: append(tagged("i", "Inner"), `const x = peer.Method("a/x"); const y peer.Method = "a/y"; var z = Request{method: "a/z"}`...)},
	})
	want := []string{"call a/x", "call a/y", "call a/z", "json cmd/c a", "json cmd/d a", "json p.Public a"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
