package main

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestOneWayOut finds output that does not pass output.go.
func TestOneWayOut(t *testing.T) {
	refused := regexp.MustCompile(`^(fmt\.(Fp|P)rint|log\.(Print|Fatal)|json\.(NewEncoder|MarshalIndent|Indent)|os\.Std(out|err)|.*\.std(out|err)\.Write)`)
	names, err := filepath.Glob("*.go")
	if err != nil || len(names) == 0 {
		t.Fatal("found no files:", err)
	}
	files := token.NewFileSet()
	for _, name := range names {
		if name == "output.go" || strings.HasSuffix(name, "_test.go") {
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
				if of := types.ExprString(n.X); strings.HasSuffix(of, ".stdout") || strings.HasSuffix(of, ".stderr") {
					t.Errorf("%v: %s is never a file; use showsOnTerminal", files.Position(n.Pos()), of)
				}
			}
			if refused.MatchString(text) && (name != "main.go" || !strings.HasPrefix(text, "os.")) {
				t.Errorf("%v: %s does not escape users' text; use printf or printJSON", files.Position(n.Pos()), text)
			}
		}
	}
}

func TestEscapes(t *testing.T) {
	const text = "ü\uFFFD👩\u200d💻\x1b[2J\u009b\x7f\u202e\u2028\r\n\t\xc3"
	const start = "ü\uFFFD👩\u200d💻" + `\u001b[2J\u009b\u007f\u202e\u2028`
	var log bytes.Buffer
	fmt.Fprint(guarded{&log}, text)
	for _, c := range []struct{ got, want layout }{
		{sprintf("%v\t%-3s|%*d\n", errors.New(text), "a", 3, 7), start + `\r\n\t\xc3` + "\ta  |  7\n"},
		{sprintf("%s", indented(text, "> ")), start + "\n>     " + `\xc3`},
		{layout(log.String()), start + `\r` + "\n\t" + `\xc3`},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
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
