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
	e := history.Event{ID: history.NoID, Body: &history.ExecutionRewound{}, Extra: note.Extra()}
	var out strings.Builder
	err := printEvent(&cli.Program{Stdout: &out}, 7, e)
	if text := out.String(); err != nil || strings.Count(text, "before the rewind") != 2 || !strings.Contains(text, "to undo charge") || strings.Contains(text, "\x1b") {
		t.Errorf("%q, %v", text, err)
	}
	if fields := fmt.Sprint(newEventJSON(7, e).Fields); !strings.Contains(fields, "name:refund") || !strings.Contains(fields, "undone:redo") {
		t.Error(fields)
	}
}
