package instances

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

func TestHistoryShowsRemovedSteps(t *testing.T) {
	refund := history.RemovedStep{
		Event:   history.Event{ID: 2, Body: &history.TaskScheduled{Name: "refund"}},
		Outcome: &history.Event{ID: history.NoID, Body: &history.TaskCompleted{TaskID: 2}}, Undoes: "charge\x1b",
	}
	note := history.Note{Undone: history.RedoUndone, Removed: []history.RemovedStep{refund}}
	note.Guard = note.Guard.With(history.Decision{Choice: history.Ignore, Step: "mail"})
	e := history.Event{ID: history.NoID, Body: &history.ExecutionRewound{}, Extra: note.Extra()}
	var out strings.Builder
	err := printEvent(&cli.Program{Stdout: &out}, 7, e)
	if text := out.String(); err != nil || strings.Count(text, "before the rewind") != 2 || !strings.Contains(text, "to undo charge") || strings.Contains(text, "\x1b") {
		t.Errorf("%q, %v", text, err)
	}
	if !strings.Contains(out.String(), `ignore="mail"`) {
		t.Error(out.String())
	}
	if fields := fmt.Sprint(newEventJSON(7, e).Fields); !strings.Contains(fields, "name:refund") || !strings.Contains(fields, "undone:redo") {
		t.Error(fields)
	}
}

func TestPlanShowsBothInputsAsText(t *testing.T) {
	long := strings.Repeat("x", cli.ShownBytes)
	got := string(planText("", &history.Plan{Steps: []history.PlannedStep{{
		Name: "pay\n\x1b", Reason: history.ReasonOtherInput, Input: []byte(long + "1"), NewInput: []byte(long + "2\x1b"),
	}}}))
	if !strings.Contains(got, "x1\n") || !strings.Contains(got, "x2") || strings.Contains(got, "\x1b") || strings.Contains(got, "pay\n") {
		t.Errorf("%q", got)
	}
}

func TestPlanNamesAChildAndExplainsEmptyInputs(t *testing.T) {
	for want, input := range map[string]string{"(none)": "x", "encrypted, and too large": ""} {
		step := history.PlannedStep{Instance: "child", Reason: history.ReasonOtherInput, Excerpt: true, Input: []byte(input)}
		if got := string(planText("root", &history.Plan{Steps: []history.PlannedStep{step}})); !strings.Contains(got, "In child:") || !strings.Contains(got, want) {
			t.Error(got)
		}
	}
}
