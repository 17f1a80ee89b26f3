package leader

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// playPauses plays a story whose code pauses at each message. The first episodes that end a pause fail, as many
// as failures says. It returns the requests, and what the last command has caused.
func playPauses(t *testing.T, failures int, commands string) (asked []contract.EpisodeRequest, last string) {
	synctest.Test(t, func(t *testing.T) {
		s, id := newStory(t), int32(0)
		defer s.close()
		s.executor.instead = func(req contract.EpisodeRequest) (e history.Episode, _ error) {
			asked = append(asked, req)
			var decision history.Body = &history.PatchApplied{Patch: history.LocalBegins("pay")}
			if len(req.Arrived) == 1 {
				if failures--; failures >= 0 {
					return e, errors.New("the worker was lost")
				}
				decision = &history.LocalTaskRun{Name: "pay", Attempt: 1}
			}
			for i := 1; i < len(req.Arrived)-1; i++ {
				e.Unrecorded = append(e.Unrecorded, history.UnrecordedUpdate{Index: i})
			}
			e.Decided, e.Awaits = []history.Event{{ID: id, Body: decision}}, []string{"item"}
			id++
			return e, nil
		}
		for line := range strings.SplitSeq("lead; "+commands, "; ") {
			cmd, args, err := datadriven.ParseLine(line)
			if err != nil {
				t.Fatal(err)
			}
			last = s.play(t, &datadriven.TestData{Cmd: cmd, CmdArgs: args})
		}
	})
	return asked, last
}

func TestPauseIsUntriedAfterASuspension(t *testing.T) {
	asked, _ := playPauses(t, 1, "hold; start a echo; suspend a; release; resume a; advance 1s")
	var untried []bool
	for _, req := range asked {
		untried = append(untried, req.Untried)
	}
	if want := []bool{false, true, false}; !slices.Equal(untried, want) {
		t.Errorf("untried: %v, want %v", untried, want)
	}
}

func TestPauseThatCannotEndAnswersQueries(t *testing.T) {
	if asked, last := playPauses(t, 50, "start a echo; query a events; advance 1s"); !strings.Contains(last, "query events of a") {
		t.Errorf("%d episodes ran, and the query has no answer: %s", len(asked), last)
	}
}

func TestPausesDoNotRereadTheBacklog(t *testing.T) {
	const events = 40
	asked, _ := playPauses(t, 0, "start a echo; suspend a; "+strings.Repeat("raise a item; ", events)+"resume a; advance 1s")
	given := 0
	for _, req := range asked {
		given += len(req.Arrived) - 1
	}
	if len(asked) != 2*(1+events) || given > 4*events {
		t.Errorf("%d episodes got %d messages for %d events", len(asked), given, events)
	}
}
