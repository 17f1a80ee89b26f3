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
	for _, c := range []struct {
		level        int
		tenant, want string
	}{
		{history.EffectsLevel, "acme", `input=1 tenant:"acme"`},
		{history.EffectsLevel - 1, "acme", `input=1`},
	} {
		if got := history.Describe(begin(t, r, c.level, map[string]string{"tenant": c.tenant, "own": "1"})[2]); !strings.HasSuffix(got, c.want) {
			t.Errorf("at level %d: %s", c.level, got)
		}
	}
	large := map[string]string{"tenant": strings.Repeat("x", history.MaxMessageTagsBytes)}
	if err := load(t, r).Replay(begin(t, with(code)(), history.EffectsLevel, large)); err != nil {
		t.Errorf("a run from before InheritTags: %v", err)
	}
	past := begin(t, r, history.EffectsLevel, large)
	last := past[len(past)-1]
	if f := history.FailureIn(last.Body); f == nil || !strings.Contains(f.Message, "tags of 1030 bytes") {
		t.Errorf("got %s", history.Describe(last))
	}
}
