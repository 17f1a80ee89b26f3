package authoring_test

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

func TestTagsOfEventsNeedTheirLevelAndRoom(t *testing.T) {
	code := func(o *reprise.Orchestration, _ int) (any, error) {
		return nil, reprise.NewEvent[int]("e").Send(o, "other", 1)
	}
	r := with(code, reprise.InheritTags("tenant"))()
	if got := history.Describe(begin(t, r, map[string]string{"tenant": "acme", "own": "1"})[3]); !strings.HasSuffix(got, `input=1 tenant:"acme"`) {
		t.Errorf("it sends %s", got)
	}
	large := map[string]string{"tenant": strings.Repeat("x", history.MaxMessageTagsBytes)}
	if err := load(t, r).Replay(begin(t, with(code)(), large)); err != nil {
		t.Errorf("a run from before InheritTags: %v", err)
	}
	past := begin(t, r, large)
	last := past[len(past)-1]
	if f := history.FailureIn(last.Body); f == nil || !strings.Contains(f.Message, "tags of 1030 bytes") {
		t.Errorf("got %s", history.Describe(last))
	}
}
