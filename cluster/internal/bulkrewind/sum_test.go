package bulkrewind

import (
	"fmt"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestSumOfPlans(t *testing.T) {
	var n sum
	typo, mail := history.Decision{Choice: history.Ignore, Step: "mial"}, history.Decision{Choice: history.Ignore, Step: "mail"}
	for i := range 1500 {
		steps := []history.PlannedStep{{Name: fmt.Sprint("item-", i), Fate: history.FateKeep}, {Name: "pay", Fate: history.FateKeep}}
		n.add("a", history.Preview{Plan: &history.Plan{Steps: steps, Unused: []history.Decision{mail, typo}}}, nil)
	}
	for _, objections := range [][]history.Objection{nil, {history.ObjectionRepeats}, {history.ObjectionRepeats, history.ObjectionImpossible}} {
		steps := []history.PlannedStep{{Name: "mail", Fate: history.FateDecide}}
		n.add("b", history.Preview{Plan: &history.Plan{Steps: steps, MoreSteps: 1, Objections: objections, Unused: []history.Decision{typo}}}, nil)
	}
	n.orderSteps()
	got := fmt.Sprintln(n.MayPark, n.Objected, n.NeedRepeats, n.Objections, n.Unused, n.Steps[0].Name, n.Steps[0].Count, n.Steps[1].Count, len(n.Steps), n.MoreSteps)
	if want := "1 2 1 map[impossible:1 repeats:2] [{ignore mial}] mail 3 1500 100 1405\n"; got != want {
		t.Errorf("got %swant %s", got, want)
	}
}

func TestSumTellsSkippedRunsFromRefusedOnes(t *testing.T) {
	var n sum
	refused := func(point history.PlanPoint, o history.Objection) history.Preview {
		return history.Preview{Refusal: "No.", Plan: &history.Plan{Point: point, Objections: []history.Objection{o}}}
	}
	n.add("missing", refused(history.PointMissing, history.ObjectionFrom), nil)
	n.add("ambiguous", refused(history.PointOwnError, history.ObjectionFrom), nil)
	n.add("waits", refused(history.PointChosen, history.ObjectionOverlap), nil)
	n.add("open", history.Preview{Plan: &history.Plan{Stops: true}}, nil)
	got := fmt.Sprintln(n.Missing, n.Accepted, n.Stops, n.Objections[history.ObjectionFrom], n.Examples[history.ObjectionFrom])
	if want := "1 2 1 1 ambiguous: No.\n"; got != want {
		t.Errorf("got %swant %s", got, want)
	}
}
