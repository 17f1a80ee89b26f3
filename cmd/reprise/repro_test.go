//go:build long

package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/reprisetest"
)

// verdict collects the errors of a test that may fail.
type verdict struct {
	testing.TB
	text string
}

func (v *verdict) Errorf(format string, args ...any) { v.text += fmt.Sprintf(format, args...) }

// Histories go from a node through files into tests.
func TestExportAndRepro(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openRestaurant(t))
	t.Chdir(t.TempDir())
	saveAs(t, "shop.go", "package shop\nfunc register() *reprise.Registry")
	for id, table := range map[string]string{"bill-1": "1", "bill-13": "13"} {
		exits(t, cli.ExitOK, "start split --id "+id+" --input "+table)
		exits(t, cli.ExitOK, "raise "+id+" guests --data 0")
		if id == "bill-1" { // its code panics, which parks it
			for try(t, "", "let-fail", id).code == cli.ExitRefused {
				time.Sleep(10 * time.Millisecond)
			}
		}
		exits(t, cli.ExitEnded, "wait "+id)
		exits(t, cli.ExitOK, "repro "+id)
		exits(t, cli.ExitOK, "history "+id+" --export histories/"+id+".json")
	}
	exits(t, cli.ExitUsage, "repro bill-1") // the test may have been edited
	exits(t, cli.ExitUsage, "history bill-1 --export -")
	exits(t, cli.ExitNotFound, "history nobody --export nothing/nobody.json")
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
