package testworker

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/reprise-run/reprise/api/durabletask"
)

// The simulation relies on the worker to refuse a history that is wrong.
func TestReplay(t *testing.T) {
	w := Worker{Orchestrators: map[string]Func[*Orchestration]{"twice": JSON(func(o *Orchestration, n int) (_ int, err error) {
		for i := 0; i < 2 && err == nil; i++ {
			err = o.Activity("a", n).Await(&n)
		}
		return n, err
	})}}
	const (
		first  = `past_events{task_scheduled{name:"a"}}`
		result = `past_events{task_completed{result{value:"2"}}}`
		second = `past_events{event_id:1 task_scheduled{name:"a"}} new_events{task_completed{task_scheduled_id:1 result{value:"3"}}}`
	)
	for events, want := range map[string]string{
		"":                                      "0 a(1)",
		first:                                   "",
		first + result:                          "1 a(2)",
		first + result + second:                 "2 end 3",
		first + result + result:                 "2 end the history has an outcome of action 0, which is not open",
		result:                                  "1 end the history has an outcome of action 0, which is not open",
		first + first:                           `1 end the history has "a" as action 0, but the code does not`,
		`past_events{task_scheduled{name:"b"}}`: `1 end the history has "b" as action 0, but the code does not`,
	} {
		var r durabletask.OrchestratorRequest
		if err := prototext.Unmarshal([]byte(`past_events{execution_started{name:"twice" input{value:"1"}}}`+events), &r); err != nil {
			t.Fatal(err)
		}
		var got strings.Builder
		for _, a := range w.replay(&r) {
			if end := a.GetCompleteOrchestration(); end != nil {
				fmt.Fprintf(&got, "%d end %s%s", a.Id, end.Result.GetValue(), end.FailureDetails.GetErrorMessage())
			} else {
				fmt.Fprintf(&got, "%d %s(%s)", a.Id, a.GetScheduleTask().GetName(), a.GetScheduleTask().GetInput().GetValue())
			}
		}
		if got.String() != want {
			t.Errorf("after %s: got %q, want %q", events, got.String(), want)
		}
	}
}
