package instances

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// The status shows causes and events that were not taken, to people and to programs.
func TestStatusShowsCauses(t *testing.T) {
	task := int32(3)
	cause := history.Cause{Kind: history.WaitsForActivity, Target: "charge", Task: &task, Attempt: 2, State: history.ActivityRunning, Node: "b"}
	in := client.Instance{
		ID: "i", Status: history.Running, Causes: []history.Cause{cause}, Waiting: []string{cause.String()},
		Untaken: []history.Untaken{{Name: "paid", Arrived: time.Unix(1, 0), Bytes: 12}},
	}
	var table bytes.Buffer
	if err := printStatus(&cli.Program{Stdout: &table}, in); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`activity "charge" (task 3), attempt 2, runs on node b`, `event "paid" of 1970-01-01T00:00:01Z, 12 bytes`} {
		if !strings.Contains(table.String(), want) {
			t.Errorf("the status lacks %q:\n%s", want, table.String())
		}
	}
	text, err := json.Marshal(statusJSON(in))
	if err != nil {
		t.Fatal(err)
	}
	if want := `"causes":[{"kind":"activity","target":"charge","task":3,"state":"running","attempt":2,"node":"b"}]`; !strings.Contains(string(text), want) {
		t.Errorf("the status lacks %s:\n%s", want, text)
	}
	var back InstanceJSON
	if err := json.Unmarshal(text, &back); err != nil || !reflect.DeepEqual(back.Causes, in.Causes) {
		t.Errorf("read again: %+v, %v", back.Causes, err)
	}
}

func TestCompletedRunShowsItsStepsToCheck(t *testing.T) {
	in := client.Instance{ID: "i", Status: history.Completed, ToCheck: []history.StepToCheck{{Step: "charge", TaskID: 3, Cause: history.NotUndone}, {More: 2}}}
	var out bytes.Buffer
	if err := printStatus(&cli.Program{Stdout: &out}, in); err != nil {
		t.Fatal(err)
	}
	if err := json.NewEncoder(&out).Encode(statusJSON(in)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"charge may not have been undone (#3)\n", " 2 more\n", `"toCheck":[{"step":"charge","taskId":3,"cause":"not-undone"},`} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the status lacks %q:\n%s", want, &out)
		}
	}
	if got := briefCause(in); got != "to check: charge may not have been undone; 2 more" {
		t.Errorf("the list says %q", got)
	}
}

func TestStatusShowsWhereToFindAStep(t *testing.T) {
	step := history.StepToCheck{Step: "charge", Cause: history.NotUndone, Time: time.Unix(9, 0), Execution: "e1", Key: "shop/i/e1/0"}
	var out bytes.Buffer
	err := printStatus(&cli.Program{Stdout: &out}, client.Instance{ID: "i", Status: history.Running, ToCheck: []history.StepToCheck{step}})
	if want := " listed " + cli.ShownTime(step.Time) + ", execution e1, idempotency key shop/i/e1/0\n"; err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("the status lacks %q: %v\n%s", want, err, &out)
	}
}

func TestListOfRunsToCheckShowsTheirSteps(t *testing.T) {
	in := client.Instance{Failure: &history.Failure{Message: "no reason"}, ToCheck: []history.StepToCheck{{Step: "charge", Cause: history.NotUndone}}}
	for wait, want := range map[string]string{"": "no reason", "check": "to check: charge may not have been undone"} {
		var out bytes.Buffer
		if err := printList(&out, []client.Instance{in}, client.Filter{WaitsFor: wait}, false); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("got %q, want %q; %v", &out, want, err)
		}
	}
}
