package releases

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestFitImports(t *testing.T) {
	importOf := func(pkg string) string { return `import "github.com/reprise-run/reprise/` + pkg + `"` }
	for _, c := range []struct{ imported, present, want string }{
		{"internal/dose", "internal/testing/dose", "internal/testing/dose"},
		{"internal/testing/dose", "internal/dose", "internal/dose"},
		{"internal/peer/memnet", "internal/peer/memnet", "internal/peer/memnet"},
		{"internal/testing/gone", "internal/dose", "internal/testing/gone"},
	} {
		module := t.TempDir()
		if err := os.CopyFS(module, fstest.MapFS{c.present + "/doc.go": {}, "a/b/c.go": {Data: []byte(importOf(c.imported))}}); err != nil {
			t.Fatal(err)
		}
		if err := FitImports(filepath.Join(module, "a"), module); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(filepath.Join(module, "a/b/c.go")); string(got) != importOf(c.want) {
			t.Errorf("%+v: got %s, %v", c, got, err)
		}
	}
}
