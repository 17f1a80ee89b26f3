package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
)

// verdict collects the errors of a test that may fail.
type verdict struct {
	testing.TB
	text string
}

func (v *verdict) Errorf(format string, args ...any) { v.text += fmt.Sprintf(format, args...) }

func goPackage(t *testing.T, source string) string {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "shop.go"), []byte("package shop\n"+source), 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Histories go from a node through files into tests.
func TestExportAndRepro(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openRestaurant(t))
	t.Chdir(goPackage(t, "func register() *reprise.Registry"))
	for id, table := range map[string]string{"bill-1": "1", "bill-13": "13"} {
		exits(t, exitOK, "start split --id "+id+" --input "+table)
		exits(t, exitOK, "raise "+id+" guests --data 0")
		exits(t, exitEnded, "wait "+id)
		exits(t, exitOK, "repro "+id)
		exits(t, exitOK, "history "+id+" --export histories/"+id+".json")
	}
	exits(t, exitUsage, "repro bill-1") // the test may have been edited
	exits(t, exitUsage, "history bill-1 --export -")
	exits(t, exitNotFound, "history nobody --export nothing/nobody.json")
	if left, err := os.ReadDir("nothing"); err != nil || len(left) > 0 {
		t.Errorf("a failed export left %v, %v", left, err)
	}
	if source, err := os.ReadFile("bill_1_repro_test.go"); err != nil || string(source) != wantedRepro {
		t.Errorf("%v\n%s", err, source)
	}

	broken, repaired := restaurant(carelessly), restaurant(func(bill, guests int) int { return bill / max(guests, 1) })
	other := reprise.NewRegistry()
	reprise.Bind(other, splitBill, func(o *reprise.Orchestration, table int) (int, error) { return lookUp.Call(o, table) })
	for i, c := range []struct {
		test       func(testing.TB, *reprise.Registry, string)
		registry   *reprise.Registry
		path, want string
	}{
		{reprisetest.Reproduce, broken, "testdata/repro/bill_1.json", ".carelessly\n"},
		{reprisetest.Reproduce, repaired, "testdata/repro/bill_1.json", ""},
		{reprisetest.Reproduce, other, "testdata/repro/bill_1.json", "leaves the recorded path"},
		{reprisetest.Reproduce, broken, "testdata/repro/bill_13.json", "its input was 13"},
		{reprisetest.Replay, broken, "histories", ""},
		{reprisetest.Replay, other, "histories", "bill-13.json: nondeterministic orchestrator"},
		{reprisetest.Replay, reprise.NewRegistry(), "histories/bill-1.json", `"split" is not bound`},
		{reprisetest.Replay, broken, "nothing", "has no files"},
		{reprisetest.Replay, broken, "shop.go", "not a file of"},
	} {
		v := &verdict{TB: t}
		if c.test(v, c.registry, c.path); !strings.Contains(v.text, c.want) || c.want == "" && v.text != "" {
			t.Errorf("case %d: %q, want %q", i, v.text, c.want)
		}
	}
}

const wantedRepro = `package shop

import (
	"testing"

	"github.com/reprise-run/reprise/reprisetest"
)

// TestRepro_bill_1 replays the instance "bill-1" of "split" with its recorded results.
// No activity runs.
func TestRepro_bill_1(t *testing.T) {
	registry := register()
	reprisetest.Reproduce(t, registry, "testdata/repro/bill_1.json")
}
`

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
