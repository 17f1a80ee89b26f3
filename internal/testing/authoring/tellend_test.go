package authoring_test

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

func TestTellEndToChecksTheEntity(t *testing.T) {
	inbox, other := reprise.NewEntity[int]("Inbox"), reprise.NewEntity[int]("other")
	job := reprise.NewOrchestrator[reprise.None, reprise.None]("job")
	r := reprise.NewRegistry()
	for name, told := range map[string]reprise.Entity[int]{"own": inbox, "foreign": other} {
		ended := reprise.NewOperation[reprise.Outcome, reprise.None](told, "ended")
		reprise.Bind(r, reprise.NewOperation[reprise.None, history.InstanceID](inbox, name),
			func(e *reprise.EntityContext, _ *int, in reprise.None) (history.InstanceID, error) {
				return job.StartDetached(e, in, reprise.TellEndTo(ended))
			})
	}
	code, _ := r.Entity("inbox")
	x := code.Begin(reprise.EntityInfo{Entity: "@inbox@a", Execution: "ff"}, nil)
	x.Do("own", history.Trace{}, nil)
	x.Do("foreign", history.Trace{}, nil)
	b := x.Batch()
	if len(b.Decided) != 1 || !strings.Contains(history.Describe(b.Decided[0]), `tells="ended"`) {
		t.Errorf("decided %v", b.Decided)
	}
	if f := b.Results[1].Failure; f == nil || !strings.Contains(f.Message, `operation "ended" of entity "other", but only the starter, @inbox@a,`) {
		t.Errorf("with an operation of another entity: %v", f)
	}
}
