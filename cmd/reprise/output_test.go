package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestOneWayOut finds output that does not pass internal/cli/output.go.
func TestOneWayOut(t *testing.T) {
	refused := regexp.MustCompile(`^(fmt\.(Fp|P)rint|log\.(Print|Fatal)|json\.(NewEncoder|MarshalIndent|Indent)|os\.Std(out|err)|.*\.[sS]td(out|err)\.Write)`)
	var names []string
	for _, pattern := range []string{"*.go", "internal/*/*.go"} {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("found no files for %s: %v", pattern, err)
		}
		names = append(names, found...)
	}
	files := token.NewFileSet()
	for _, name := range names {
		if filepath.ToSlash(name) == "internal/cli/output.go" || strings.HasSuffix(name, "_test.go") || filepath.Base(filepath.Dir(name)) == "samples" {
			continue
		}
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			text := ""
			switch n := n.(type) {
			case *ast.SelectorExpr:
				text = types.ExprString(n)
			case *ast.TypeAssertExpr:
				if of := types.ExprString(n.X); strings.HasSuffix(of, ".Stdout") || strings.HasSuffix(of, ".Stderr") {
					t.Errorf("%v: %s is never a file; use cli.ShowsOnTerminal", files.Position(n.Pos()), of)
				}
			}
			if refused.MatchString(text) && (name != "main.go" || !strings.HasPrefix(text, "os.")) {
				t.Errorf("%v: %s does not escape users' text; use cli.Printf or PrintJSON", files.Position(n.Pos()), text)
			}
		}
	}
}

// A pasted hint must not go to the cluster at the default address.
func TestHintNamesTheCluster(t *testing.T) {
	got := try(t, "", "fork", "o 1", "--address", "127.0.0.1:1,127.0.0.1:2", "--given-addresses-only", "--task-hub", "orders")
	if want := "reprise history 'o 1' --address 127.0.0.1:1,127.0.0.1:2 --given-addresses-only=true --task-hub orders"; !strings.Contains(got.stderr, want) {
		t.Errorf("got %+v, want %q", got, want)
	}
}
