package partition

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestValidate(t *testing.T) {
	r := &Record{LastID: 3}
	tests := map[string]struct {
		fails   string
		episode history.Episode
	}{
		"no ID":          {"decision with ID -1 after 3", history.Episode{Decided: []history.Event{{ID: history.NoID, Body: &history.TimerCreated{}}}}},
		"used ID":        {"decision with ID 3 after 3", history.Episode{Decided: []history.Event{{ID: 3, Body: &history.TimerCreated{}}}}},
		"no decision":    {"TaskCompleted", history.Episode{Decided: []history.Event{{ID: 4, Body: &history.TaskCompleted{}}}}},
		"not at end":     {"a decision after the completion", history.Episode{Decided: []history.Event{{ID: 4, Body: &history.ExecutionCompleted{Status: history.Failed}}, {ID: 5, Body: &history.TimerCreated{}}}}},
		"no end at all":  {"completion with status Suspended", history.Episode{Decided: []history.Event{{ID: 4, Body: &history.ExecutionCompleted{Status: history.Suspended}}}}},
		"starts later":   {"what only entities may", history.Episode{Decided: []history.Event{{ID: 4, Body: &history.SubOrchestrationInstanceCreated{Instance: "i", Name: "n", ScheduledStart: at(9)}}}}},
		"tells its end":  {"what only entities may", history.Episode{Decided: []history.Event{{ID: 4, Body: &history.SubOrchestrationInstanceCreated{Instance: "i", Name: "n", Detached: true, TellEnd: "o"}}}}},
		"cancels others": {"what only entities may", history.Episode{Decided: []history.Event{{ID: 4, Body: &history.SubOrchestrationInstanceCanceled{Request: true, Instance: "i"}}}}},
		"long patch":     {"the patch's name has 257 bytes", history.Episode{Decided: []history.Event{{ID: 4, Body: &history.PatchApplied{Patch: strings.Repeat("p", history.MaxPatchNameBytes+1)}}}}},
	}
	for name, test := range tests {
		if err := Validate(r, test.episode); !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), test.fails) {
			t.Errorf("%s: %v, want %q", name, err, test.fails)
		}
	}
}

func TestChildWithMalformedNoteIsRefused(t *testing.T) {
	e := history.Event{ID: 1, Body: &history.SubOrchestrationInstanceCreated{Instance: "kid", Name: "kid"}, Extra: history.Note{QueueAge: 9}.Extra()}
	episode := history.Episode{Decided: []history.Event{e}}
	must(t, Validate(&Record{}, episode))
	e.Extra[len(e.Extra)-1] = 0xc1
	if Validate(&Record{}, episode) == nil {
		t.Error("the turn is accepted, and would stop the partition")
	}
}
