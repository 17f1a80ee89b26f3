package schedule

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"
)

// The command line and a program write the same schedule differently.
func TestEqual(t *testing.T) {
	from := time.Date(2026, 12, 1, 0, 0, 0, 0, time.FixedZone("", 3600))
	short := Spec{Name: "nightly", Cron: "0 2 * * *", From: from}
	long := Spec{Name: "nightly", Cron: "0 2 * * *", From: from.UTC(), Zone: "UTC", Overlap: Skip, Missed: RunLatest}
	if !short.Equal(long) {
		t.Error("written-out defaults make a difference")
	}
	if long.Overlap = Queue; short.Equal(long) {
		t.Error("another policy makes no difference")
	}
}

// A node of release 0.6 keeps the last result only if the stored spec says so. Nobody else may see that.
func TestOnlyTheStoredSpecAsksForTheLastResult(t *testing.T) {
	for target, want := range map[*Target]bool{{Orchestration: "R"}: true, {Entity: "@e@k", Operation: "add"}: false} {
		declared := Spec{Name: "n", Cron: "*/10 * * * *", Target: *target}
		env := Env{Now: noon, Random: rand.New(rand.NewPCG(1, 0)), NewCalendar: NewCalendar}
		var s State
		for _, action := range []Action{Create, Replace} {
			s.Change(env, "n", Command{Request: string(action), Action: action, Spec: &declared})
			stored, err := json.Marshal(s)
			if err != nil || !s.Exists() || bytes.Contains(stored, []byte(`"keepLastResult":true`)) != want {
				t.Errorf("after %s: stored %s, %v", action, stored, err)
			}
			if shown := s.View(noon).Spec; !s.Spec.Equal(declared) || !reflect.DeepEqual(shown, declared) {
				t.Errorf("after %s: %+v is shown as %+v, and differs from %+v", action, s.Spec, shown, declared)
			}
		}
	}
}
