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
		n.add(history.Preview{Plan: &history.Plan{Steps: steps, Unused: []history.Decision{mail, typo}}}, nil)
	}
	for _, objections := range [][]history.Objection{nil, {history.ObjectionAtMostOnce}, {history.ObjectionAtMostOnce, history.ObjectionLock}} {
		steps := []history.PlannedStep{{Name: "mail", Fate: history.FateDecide}}
		n.add(history.Preview{Plan: &history.Plan{Steps: steps, MoreSteps: 1, Objections: objections, Unused: []history.Decision{typo}}}, nil)
	}
	n.orderSteps()
	got := fmt.Sprintln(n.MayPark, n.Objected, n.NeedRepeats, n.Objections, n.Unused, n.Steps[0].Name, n.Steps[0].Count, n.Steps[1].Count, len(n.Steps), n.MoreSteps)
	if want := "1 2 1 map[at-most-once:2 lock:1] [{ignore mial}] mail 3 1500 100 1405\n"; got != want {
		t.Errorf("got %swant %s", got, want)
	}
}
