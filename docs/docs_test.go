package docs_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// program is a code block whose first line names its file.
var program = regexp.MustCompile("(?s)```go\n// ([a-z_]+\\.go)\n(.*?)```")

// What a reader copies must compile; go vet looks at it, too.
func TestPrograms(t *testing.T) {
	dose.FullOnly(t, "runs go vet on each page, which looks at all dependencies")
	pages, err := filepath.Glob("*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, page := range append(pages, "../README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		dir, args := t.TempDir(), []string{"vet"}
		for _, block := range program.FindAllSubmatch(text, -1) {
			file := filepath.Join(dir, string(block[1]))
			if err := os.WriteFile(file, block[2], 0o600); err != nil {
				t.Fatal(err)
			}
			args = append(args, file)
			found++
		}
		if len(args) == 1 {
			continue
		}
		if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", page, err, out)
		}
	}
	if found == 0 {
		t.Error("no page shows a program")
	}
}

// The tutorial replaces the main function of its program, and the reader keeps the web server.
func TestTutorialAsNodes(t *testing.T) {
	dose.FullOnly(t, "compiles a node")
	text, err := os.ReadFile("start/first-ten-minutes.md")
	if err != nil {
		t.Fatal(err)
	}
	find := func(pattern string) string {
		m := regexp.MustCompile("(?s)" + pattern).FindSubmatch(text)
		if m == nil {
			t.Fatalf("the tutorial has nothing like %q", pattern)
		}
		return string(m[1])
	}
	code := strings.NewReplacer(
		`"github.com/reprise-run/reprise/worker"`, `"`+find("Import `(\\S+)` and")+`"; "`+find("Import `\\S+` and `(\\S+)` instead of `worker`")+`"`,
		"// The web server stays as it is.", find(`(mux := .*?\n\t}\(\))`),
	).Replace(find(`\npackage main\n(.*?)func main\(`) + find("```go\n(func main\\(.*?)```"))
	file := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(file, []byte("package unlinked\n"+code), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("go", "build", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

var repository = os.DirFS("..")

// texts returns the files of the repository with one of the extensions, by path.
func texts(t *testing.T, extensions ...string) map[string]string {
	t.Helper()
	found := map[string]string{}
	err := fs.WalkDir(repository, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && name != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "node_modules") {
			return fs.SkipDir
		}
		for _, extension := range extensions {
			if path.Ext(name) == extension {
				text, err := fs.ReadFile(repository, name)
				found[name] = string(text)
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

var (
	block   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	span    = regexp.MustCompile("`([^`\n]+)`")
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	dropped = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
)

// anchors returns the names by which links find the headings of a page, as GitHub
// makes them.
func anchors(page string) map[string]bool {
	found := map[string]bool{}
	for _, h := range heading.FindAllStringSubmatch(block.ReplaceAllString(page, ""), -1) {
		name := dropped.ReplaceAllString(strings.ToLower(h[1]), "")
		found[strings.ReplaceAll(name, " ", "-")] = true
	}
	return found
}

// Links between pages lead to a file, and to a heading if they name one.
func TestLinks(t *testing.T) {
	pages, headings := texts(t, ".md"), map[string]map[string]bool{}
	for page, text := range pages {
		headings[page] = anchors(text)
	}
	for page, text := range pages {
		text = span.ReplaceAllString(block.ReplaceAllString(text, ""), "")
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			file, anchor, _ := strings.Cut(m[1], "#")
			if strings.Contains(file, ":") { // another site
				continue
			}
			target := page
			if file != "" {
				target = path.Join(path.Dir(page), file)
			}
			if _, err := fs.Stat(repository, target); err != nil {
				t.Errorf("%s: the link to %s leads nowhere", page, m[1])
			} else if anchor != "" && !headings[target][anchor] {
				t.Errorf("%s: the link to %s names no heading there", page, m[1])
			}
		}
	}
}

var (
	// repositoryPath is a path, maybe with "*", whose first folder may be one of ours.
	repositoryPath = regexp.MustCompile(`^([\w-]+)/[\w./*-]+$`)
	// identifier is what follows a package in "internal/peer.Network".
	identifier = regexp.MustCompile(`\.[A-Z]\w*.*$`)
	// pageName is how comments and messages in Go files name pages.
	pageName = regexp.MustCompile(`\b(?:docs|bench)/[\w/-]+\.md\b`)
)

// exists reports whether any file fits the pattern.
func exists(t *testing.T, pattern string) bool {
	t.Helper()
	found, err := fs.Glob(repository, pattern)
	if err != nil {
		t.Error(err)
	}
	return len(found) > 0
}

// Files that a page names in backticks exist, from the root or from the page's folder.
// So do pages that Go files name.
func TestPaths(t *testing.T) {
	for file, text := range texts(t, ".md", ".go") {
		var named []string
		if path.Ext(file) == ".go" {
			for line := range strings.Lines(text) {
				if strings.Contains(line, ".md") { // much faster than the pattern
					named = append(named, pageName.FindAllString(line, -1)...)
				}
			}
		} else {
			for _, m := range span.FindAllStringSubmatch(block.ReplaceAllString(text, ""), -1) {
				p := repositoryPath.FindStringSubmatch(m[1])
				if p == nil {
					continue
				}
				if _, err := fs.Stat(repository, p[1]); err == nil {
					named = append(named, identifier.ReplaceAllString(m[1], ""))
				}
			}
		}
		for _, name := range named {
			if !exists(t, path.Clean(name)) && !exists(t, path.Join(path.Dir(file), name)) {
				t.Errorf("%s names %s, which does not exist", file, name)
			}
		}
	}
}
