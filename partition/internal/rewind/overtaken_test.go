package rewind

import (
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
)

func TestOnlyDifferentItemsOfOneGroupAreIndependent(t *testing.T) {
	type path = [][2]int32
	items := func(p path) []history.Item {
		e := history.Event{ID: 99, Extra: history.Note{Timer: "a"}.Extra()}
		for _, item := range p {
			e.Extra = history.AppendItem(e.Extra, history.Item{Group: item[0], Index: item[1]})
		}
		return e.Items()
	}
	for name, c := range map[string]struct {
		step      path
		later     []path
		overtaken bool
	}{
		"nothing follows":        {nil, nil, false},
		"a plain step":           {nil, []path{{{1, 1}}}, true},
		"other items":            {path{{1, 0}}, []path{{{1, 1}}, {{1, 300}, {5, 0}}}, false},
		"a step after the group": {path{{1, 0}}, []path{{{1, 1}}, nil}, true},
		"another group":          {path{{1, 0}}, []path{{{2, 1}}}, true},
		"the same item":          {path{{1, 0}}, []path{{{1, 1}}, {{1, 0}}}, true},
		"an inner item":          {path{{1, 0}, {1, 0}}, []path{{{1, 0}, {1, history.NoID}}}, false},
		"the same inner item":    {path{{1, 0}, {1, 1}}, []path{{{1, 0}, {1, 1}}}, true},
		"behind the inner group": {path{{1, 0}, {1, 0}}, []path{{{1, 0}}}, true},
	} {
		var later followers
		for _, p := range c.later {
			later.add(items(p))
		}
		if got := later.overtake(items(c.step)); got != c.overtaken {
			t.Errorf("%s: overtaken is %v", name, got)
		}
	}
}

// Release 0.6 has held each of these steps in some cases.
func TestMarksOfRelease06NeedADecision(t *testing.T) {
	type stored struct {
		woken                        int32
		reordered, dormant, doubtful bool
	}
	for old, want := range map[stored][2]bool{
		{woken: never}:                  {false, false},
		{woken: 7}:                      {true, false},
		{woken: never, reordered: true}: {true, false},
		{woken: 7, dormant: true}:       {true, false},
		{woken: 7, doubtful: true}:      {true, true},
	} {
		c := pack.NewRecord(64, 1)
		c.W.Array(10)
		c.W.Nil()
		c.W.Bool(false)
		c.W.Bool(true)
		c.W.Nil()
		c.W.Int(1)
		c.W.Int(3)
		c.W.Int(int64(old.woken))
		for _, flag := range []bool{old.reordered, old.dormant, old.doubtful} {
			c.W.Bool(flag)
		}
		var m *Mark
		read := pack.OpenRecord(c.W.Bytes())
		if MarkField(read, &m); read.Close() != nil {
			t.Fatal(read.Close())
		}
		m.Step = &history.PlannedStep{Number: 2, Name: "pay", Before: history.WasFailed}
		if got := [2]bool{m.NeedsDecision(nil), m.MustBeClaimed(nil)}; got != want || m.after != 3 {
			t.Errorf("%+v: it needs a decision and a claim: %v; it waits from %d", old, got, m.after)
		}
	}
}
