package tasktags

import (
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
)

func TestStepsToCheck(t *testing.T) {
	lost, declined := &history.Failure{MayHaveActed: true}, &history.Failure{}
	completed, failed := &history.ExecutionCompleted{Status: history.Completed}, &history.ExecutionCompleted{Status: history.Failed, Failure: declined}
	open, succeeded, over := map[string]bool{"s": false}, map[string]bool{"s": true}, map[string]bool{}
	var s *Steps
	call := func(id int32, name string, tags map[string]string) func() *OpenCall {
		return func() *OpenCall {
			s.Begin(history.Event{ID: id, Body: &history.TaskScheduled{Name: name, Tags: tags}})
			return s.Open[id]
		}
	}
	charge, ship := call(1, "charge", map[string]string{decision.StepTag: "a", decision.SagaTag: "s"}), call(2, "ship", nil)
	refund := call(3, "refund", map[string]string{decision.UndoesTag: "a"})
	paid := func() { s.End(charge(), nil) }
	const kept, unknown = `activity "charge" may not have been undone`, `the outcome of activity "ship" is unknown`
	for name, c := range map[string]struct {
		run            func()
		sagas          map[string]bool
		end            *history.ExecutionCompleted
		named, inForce string
	}{
		"open saga":                  {paid, open, nil, "", kept},
		"saga has succeeded":         {paid, succeeded, nil, "", ""},
		"failure passes the saga by": {paid, open, failed, kept, ""},
		"last turn is refused":       {paid, succeeded, failed, kept, ""},
		"later failure":              {paid, over, failed, "", ""},
		"no answer":                  {paid, nil, failed, kept, ""},
		"declined":                   {func() { s.End(charge(), declined) }, open, failed, "", ""},
		"undo runs":                  {func() { paid(); refund() }, open, nil, "", kept},
		"undo fails, run goes on":    {func() { paid(); s.End(refund(), declined) }, over, nil, kept, ""},
		"fallback":                   {func() { s.End(charge(), lost) }, succeeded, completed, `the outcome of activity "charge" is unknown`, ""},
		"lost answer without undo":   {func() { paid(); s.End(ship(), lost); s.End(refund(), nil) }, over, failed, unknown, ""},
		"open call in a cleanup":     {func() { s.Canceled = true; ship() }, over, failed, unknown, ""},
		"plain run":                  {func() { s.End(ship(), lost) }, over, completed, "", ""},
		"outlasted after success":    {func() { c := ship(); s.End(c, nil); s.ToCheck(nil); s.NoteOutlasted(c) }, over, completed, unknown, ""},
		"unwanted success": {
			func() { paid(); c := ship(); c.Asked = true; s.End(c, nil) }, over, failed, `activity "ship" succeeded although it was no longer wanted`, "",
		},
	} {
		s = NewSteps()
		c.run()
		s.Sagas = c.sagas
		if named, inForce := s.ToCheck(c.end); history.DescribeSteps(named) != c.named || history.DescribeSteps(inForce) != c.inForce {
			t.Errorf("%s: it names %v, and %v at a forced end", name, named, inForce)
		}
	}
}

func TestTheNewestStepsAreNamed(t *testing.T) {
	const most = history.MaxToCheck
	var steps []history.StepToCheck
	for id := range int32(most + 2) {
		steps = (&effect{id: id}).appendTo(steps, history.OutcomeUnknown)
	}
	if len(steps) != most+1 || steps[0].TaskID != 2 || steps[most-1].TaskID != most+1 || steps[most].More != 2 {
		t.Errorf("got %#v", steps)
	}
}
