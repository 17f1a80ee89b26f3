package instances

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
)

func goPackage(t *testing.T, source string) string {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "shop.go"), []byte("package shop\n"+source), 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestReproFindsTheRegistry(t *testing.T) {
	for source, want := range map[string]string{
		"func bind(r *reprise.Registry, s shop, a, b *sql.DB)": "bind(registry, *new(shop), nil, nil)",
		"func serve(r *reprise.Registry, dir string) error":    "// Bind the orchestrator here",
		"func register(more ...option) *reprise.Registry":      "registry := register()",
		"func register(charge func()) *reprise.Registry":       "// Bind the orchestrator here",
	} {
		test, err := newReproTest(client.Instance{ID: "../ä"}, goPackage(t, source), "")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := test.source(); err != nil || !strings.Contains(string(got), want) || test.Stem != "instance" {
			t.Errorf("%s: %v\n%s", source, err, got)
		}
	}
}

// docs/develop/testing.md recommends a function that takes the activities as arguments.
func TestReproPassesActivities(t *testing.T) {
	for activity, passed := range map[string]bool{
		"func(context.Context, Order) (Receipt, error)":      true,
		"func(ctx context.Context, o []Order) error":         true,
		"func(context.Context, bank.Order) (Receipt, error)": false,
		"func(*reprise.Orchestration, Order) error":          false,
	} {
		test, err := newReproTest(client.Instance{ID: "a"}, goPackage(t, "func register(f "+activity+") *reprise.Registry"), "")
		if err != nil {
			t.Fatal(err)
		}
		got, err := test.source()
		if err != nil || strings.Contains(string(got), "register("+activity+" {") != passed || strings.Contains(string(got), `"context"`) != passed {
			t.Errorf("%s: %v\n%s", activity, err, got)
		}
	}
}
