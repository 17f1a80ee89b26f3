package reprisevet

import (
	"go/ast"
	"go/token"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
)

const directive = "//reprisevet:ignore"

type span struct{ from, to token.Pos }

type spans []span

func (list spans) cover(pos token.Pos) bool {
	return slices.ContainsFunc(list, func(s span) bool { return s.from <= pos && pos < s.to })
}

// readDirectives returns the code that directives cover, and reports directives that are wrong.
func readDirectives(pass *analysis.Pass) spans {
	var ignored spans
	for _, file := range pass.Files {
		for _, group := range file.Comments {
			for _, comment := range group.List {
				if !strings.HasPrefix(comment.Text, "//reprisevet:") {
					continue
				}
				if words := strings.Fields(comment.Text); words[0] != directive || len(words) == 1 || words[1] == "//" {
					pass.Reportf(comment.Pos(), "invalid directive; write %s and then the reason", directive)
				} else if s, ok := coveredBy(pass.Fset, file, group); ok {
					ignored = append(ignored, s)
				} else {
					pass.Reportf(comment.Pos(), "directive covers no code; put it directly above a statement or declaration")
				}
			}
		}
	}
	return ignored
}

// coveredBy returns the code that begins in the line of the comments, or in the line after them if
// they stand alone. Comments above the package clause cover the file.
func coveredBy(fset *token.FileSet, file *ast.File, comments *ast.CommentGroup) (covered span, ok bool) {
	if comments.End() < file.Package {
		return span{file.FileStart, file.FileEnd}, true
	}
	lineOf := func(pos token.Pos) int { return fset.PositionFor(pos, false).Line }
	line := lineOf(comments.End()) + 1
	for n := range ast.Preorder(file) {
		if own := lineOf(comments.Pos()); n.Pos() < comments.Pos() && (lineOf(n.Pos()) == own || lineOf(n.End()) == own) {
			line = own
			break
		}
	}
	for n := range ast.Preorder(file) {
		if lineOf(n.Pos()) != line || contains(comments, n.Pos()) {
			continue
		}
		if !ok {
			covered.from, ok = n.Pos(), true
		}
		covered.to = max(covered.to, n.End())
	}
	return covered, ok
}
