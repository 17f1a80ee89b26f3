package docs_test

import (
	"go/scanner"
	"go/token"
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	// goBlock also finds the blocks that name no language.
	goBlock = regexp.MustCompile("(?s)^ *```(?:go)?\n(.*)```$")
	// effects finds code of an orchestrator or an operation, and the calls with which an activity acts.
	effects = regexp.MustCompile(`\bo [.,)]|\( e ,|\w \* reprise \. (Orchestration|EntityContext|Section)\b|\bSaga\b|` +
		`\. (Call|Await|StartDetached|Attempt|Heartbeat|Spent|HoldAll|RunAndRaise|RunAndUpdate) \(|outbox \. (Once|Run)|\. Write \( ctx`)
	// gap is where a quote may leave code out: at an empty line outside of all braces.
	gap = regexp.MustCompile(`\n\n(\S)`)
)

// tokens returns code without its comments and layout.
func tokens(code string) string {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(code)), []byte(code), nil, 0)
	var all strings.Builder
	for {
		switch _, kind, text := s.Scan(); {
		case kind == token.EOF:
			return all.String() + " "
		case kind == token.SEMICOLON:
		case text == "":
			all.WriteString(" " + kind.String())
		default:
			all.WriteString(" " + text)
		}
	}
}

// untested returns the first part of a block with effects that the tested tokens lack; empty: there is none.
func untested(code, tested string) string {
	if !effects.MatchString(tokens(code)) {
		return ""
	}
	for part := range strings.SplitSeq(gap.ReplaceAllString(code, "\x00$1"), "\x00") {
		if quote := tokens(part); !strings.HasPrefix(quote, " package ") && !strings.Contains(tested, quote) {
			return part
		}
	}
	return ""
}

// Each example runs under Explore. Each block of the manual that has effects quotes one, or a tested pattern.
func TestQuotes(t *testing.T) {
	var tested strings.Builder
	files := texts(t, ".go")
	for file, code := range files {
		example := path.Dir(path.Dir(file)) == "examples"
		if !example && !strings.HasPrefix(file, "docs/internal/patterns/") {
			continue
		}
		if example && !strings.Contains(files[path.Join(path.Dir(file), "explore_test.go")], "exploretest.Run(") {
			t.Errorf("%s: no explore_test.go beside it calls exploretest.Run", file)
		}
		tested.WriteString(tokens(code))
	}
	for page, text := range texts(t, ".md") {
		manual := page == "README.md" || strings.HasPrefix(page, "examples/") || strings.HasPrefix(page, "docs/") && !strings.HasPrefix(page, "docs/internals/")
		if !manual || page == "docs/develop/analyzer.md" { // it shows wrong code
			continue
		}
		for _, fenced := range block.FindAllString(text, -1) {
			m := goBlock.FindStringSubmatch(fenced)
			if m == nil {
				continue
			}
			if part := untested(m[1], tested.String()); part != "" {
				t.Errorf("%s: this code is in no example, and not in docs/internal/patterns:\n%s", page, part)
			}
		}
	}
}

func TestUntested(t *testing.T) {
	tested := tokens("var n = 1\nfunc f() {\n\tA.Call(o, 1)\n\tcheck()\n\tB.Call(o, 2)\n}")
	for code, passes := range map[string]bool{
		"A.Call(o,1) // a comment":         true,
		"var n = 1\n\nB.Call(o, 2)":        true,
		"client.Dial(addresses)":           true,
		"var n = 2\n\nB.Call(o, 2)":        false,
		"A.Call(o, 1)\nB.Call(o, 2)":       false,
		"\tA.Call(o, 1)\n\n\tB.Call(o, 2)": false,
		"A.Call(inner, 1)":                 false,
		"o.Sleep(d)":                       false,
		"outbox.Once(ctx, box, key, fn)":   false,
	} {
		if part := untested(code, tested); (part == "") != passes {
			t.Errorf("%q: the untested part is %q", code, part)
		}
	}
}
