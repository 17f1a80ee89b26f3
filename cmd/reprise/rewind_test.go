package main

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

func (b *backend) Rewind(_ context.Context, r leader.RewindRequest) error {
	in, err := b.instance(r.Instance.ID)
	if err == nil && in.Status != history.Failed {
		err = fmt.Errorf("%w: it has not failed; it is %s (%s)", leader.ErrNotRewindable, in.Status, r.Reason)
	}
	return err
}

func TestRewind(t *testing.T) {
	serve(t)
	for _, c := range []struct {
		args   string
		code   int
		stderr string
	}{
		{"rewind failed", 0, ""},
		{"rewind i --reason mended", 5, "it has not failed; it is Completed (mended)"},
		{"rewind failed --undone keep", 0, ""},
		{"rewind failed --undone again", 2, "use redo or keep"},
		{"rewind none", 3, "no such instance"},
		{"rewind", 2, "ID | "},
	} {
		got := try(t, "", strings.Fields(c.args)...)
		if got.code != c.code || got.stdout != "" || !strings.Contains(got.stderr, c.stderr) {
			t.Errorf("%s: %+v, want code %d and %q", c.args, got, c.code, c.stderr)
		}
	}
}

func TestHistoryShowsRemovedSteps(t *testing.T) {
	refund := history.RemovedStep{
		Event:   history.Event{ID: 2, Body: &history.TaskScheduled{Name: "refund"}},
		Outcome: &history.Event{ID: history.NoID, Body: &history.TaskCompleted{TaskID: 2}}, Undoes: "charge\x1b",
	}
	note := history.Note{Undone: history.RedoUndone, Removed: []history.RemovedStep{refund}}
	e := history.Event{ID: history.NoID, Body: &history.ExecutionRewound{}, Extra: note.Extra()}
	var out strings.Builder
	err := (&program{stdout: &out}).printEvent(7, e)
	if text := out.String(); err != nil || strings.Count(text, "before the rewind") != 2 || !strings.Contains(text, "to undo charge") || strings.Contains(text, "\x1b") {
		t.Errorf("%q, %v", text, err)
	}
	if fields := fmt.Sprint(newEventJSON(7, e).Fields); !strings.Contains(fields, "name:refund") || !strings.Contains(fields, "undone:redo") {
		t.Error(fields)
	}
}
