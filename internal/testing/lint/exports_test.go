package lint

import (
	"os"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/releases"
)

// TestNewExportsHaveReasons compares this module with its newest release.
func TestNewExportsHaveReasons(t *testing.T) {
	releases.NeedHistory(t)
	newest, err := releases.Newest()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := releases.Checkout(t.Context(), newest.Commit, dir, "go.mod", "*.go", ":!*_test.go"); err != nil {
		t.Fatal(err)
	}
	reasons, err := os.ReadFile("exports.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range load(t, os.DirFS("../../..")).CheckExports(load(t, os.DirFS(dir)), string(reasons)) {
		t.Error(f)
	}
}

func TestWhichExportsNeedReasons(t *testing.T) {
	const why = " is not for users, but a release would freeze it; move it below internal, or give the reason in " + exportsFile
	release := tree(t, "partition/a.go\npackage p\ntype Row struct{ Key int }\nfunc (Row) Size() {}")
	now := tree(t,
		"partition/a.go\npackage p\nimport \"M/partition/internal/rows\"\ntype Row = rows.Row",
		"partition/internal/rows/a.go\npackage p\ntype Row struct{ Key, cached int; *Value }\nfunc (*Row) Size() {}\nfunc (*Row) Put() {}",
		"engine/a.go\npackage p\nconst Limit = 1\ntype Host interface{ Run() }\ntype host struct{ Name int }\nfunc (host) Run() { var Local int }",
		"engine/a_test.go\npackage p\nfunc TestHost() {}",
		"cluster/fresh/a.go\npackage p\nfunc New() {}",
		"client/a.go\npackage p\nfunc New() {}",
		"a.go\npackage p\nfunc New() {}")
	expect(t, now.CheckExports(release, "engine.Host partition.Row.Value: stored\nengine.Limit:\npartition.Row: all of it"),
		exportsFile+":3: partition.Row is gone or released; remove it here",
		"cluster/fresh/a.go:2: cluster/fresh.New"+why,
		"engine/a.go:2: engine.Limit"+why)
	expect(t, now.CheckExports(release, "engine.Host engine.Limit cluster/fresh.New: needed"),
		"partition/internal/rows/a.go:4: partition.Row.Put"+why,
		"partition/internal/rows/a.go:2: partition.Row.Value"+why)
}
