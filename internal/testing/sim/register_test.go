//go:build long

package sim

import (
	"math"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/reprise-run/reprise/history"
)

// The checker is a product: each row plants what a broken cluster would answer.
func TestIDModel(t *testing.T) {
	start := func(e string) asked { return asked{actStart, history.ExecutionID(e)} }
	status := asked{action: actStatus}
	terminate, suspend, resume, purge := asked{action: actTerminate}, asked{action: actSuspend}, asked{action: actResume}, asked{action: actPurge}
	restart := func(e string) asked { return asked{actRestart, history.ExecutionID(e)} }
	saw := func(e, state string) answered {
		return answered{saw: idState{history.ExecutionID(e), state == "ended", state == "suspended"}}
	}
	type op struct {
		from, to int64
		in       asked
		out      answered
	}
	for _, c := range []struct {
		name string
		ops  []op
		ok   bool
	}{
		{"start, status, terminate, start", []op{
			{0, 1, start("a"), answered{}}, {2, 3, status, saw("a", "")},
			{4, 5, terminate, answered{}}, {6, 7, start("b"), answered{}}, {8, 9, status, saw("b", "")}}, true},
		{"two live at once", []op{{0, 1, start("a"), answered{}}, {2, 3, start("b"), answered{}}}, false},
		{"acked start lost", []op{{0, 1, start("a"), answered{}}, {2, 3, status, answered{missing: true}}}, false},
		{"acked terminate lost", []op{{0, 1, start("a"), answered{}}, {2, 3, terminate, answered{}}, {4, 5, status, saw("a", "")}}, false},
		{"refused for nothing", []op{{0, 1, start("a"), answered{refused: true}}}, false},
		{"stale read", []op{{0, 1, start("a"), answered{}}, {2, 3, terminate, answered{}}, {4, 5, start("b"), answered{}},
			{6, 7, status, saw("a", "ended")}}, false},
		{"unknown start happened later", []op{{0, math.MaxInt64, start("a"), answered{unknown: true}},
			{1, 2, status, answered{missing: true}}, {3, 4, status, saw("a", "")}}, true},
		{"unknown start never happened", []op{{0, math.MaxInt64, start("a"), answered{unknown: true}}, {1, 2, status, answered{missing: true}}}, true},
		{"unknown start happened and was undone", []op{{0, math.MaxInt64, start("a"), answered{unknown: true}},
			{1, 2, status, saw("a", "")}, {3, 4, status, answered{missing: true}}}, false},
		{"suspend, resume", []op{{0, 1, start("a"), answered{}}, {2, 3, suspend, answered{}}, {4, 5, status, saw("a", "suspended")},
			{6, 7, resume, answered{}}, {8, 9, status, saw("a", "")}}, true},
		{"acked suspend lost", []op{{0, 1, start("a"), answered{}}, {2, 3, suspend, answered{}}, {4, 5, status, saw("a", "")}}, false},
		{"acked resume lost", []op{{0, 1, start("a"), answered{}}, {2, 3, suspend, answered{}}, {4, 5, resume, answered{}},
			{6, 7, status, saw("a", "suspended")}}, false},
		{"suspended after its end", []op{{0, 1, start("a"), answered{}}, {2, 3, terminate, answered{}}, {4, 5, suspend, answered{}},
			{6, 7, status, saw("a", "suspended")}}, false},
		{"purge, start", []op{{0, 1, start("a"), answered{}}, {2, 3, purge, answered{refused: true}}, {4, 5, terminate, answered{}},
			{6, 7, purge, answered{}}, {8, 9, status, answered{missing: true}}, {10, 11, start("b"), answered{}}}, true},
		{"a running instance is purged", []op{{0, 1, start("a"), answered{}}, {2, 3, purge, answered{}}}, false},
		{"a purged instance comes back", []op{{0, 1, start("a"), answered{}}, {2, 3, terminate, answered{}}, {4, 5, purge, answered{}},
			{6, 7, status, saw("a", "ended")}}, false},
		{"restart", []op{{0, 1, start("a"), answered{}}, {2, 3, terminate, answered{}}, {4, 5, restart("b"), answered{}}, {6, 7, status, saw("b", "")}}, true},
		{"a purged instance is restarted", []op{{0, 1, start("a"), answered{}}, {2, 3, terminate, answered{}}, {4, 9, restart("b"), answered{}},
			{5, 6, purge, answered{}}, {10, 11, status, saw("b", "")}}, false},
	} {
		var r register
		for i, o := range c.ops {
			r.operations = append(r.operations, porcupine.Operation{ClientId: i, Input: o.in, Call: o.from, Output: o.out, Return: o.to})
		}
		if got := r.check() == ""; got != c.ok {
			t.Errorf("%s: linearizable = %v, want %v", c.name, got, c.ok)
		}
	}
}
