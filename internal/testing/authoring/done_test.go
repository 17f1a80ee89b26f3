package authoring_test

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// Below format level 6, Done does not see an event that has waited. Such a history must still replay.
func TestDoneInAnOldHistory(t *testing.T) {
	r := &run{registry: reprise.NewRegistry()}
	reprise.Bind(r.registry, reprise.NewOrchestrator[int, int]("old"), func(o *reprise.Orchestration, _ int) (int, error) {
		raise(o, "1", "2")
		if _ = o.Sleep(time.Minute); count.Receive(o).Done() {
			return 0, nil
		}
		n, _, _ := count.TryReceive(o)
		return n, o.Sleep(time.Minute)
	})
	if end := r.start(t, "old", "0"); string(end.Result) != "2" {
		t.Fatalf("got %s, %v", end.Result, end.Failure)
	}
	program, err := r.registry.OrchestratorOf("old", "")
	if err != nil {
		t.Fatal(err)
	}
	x := engine.New(program, engine.Identity{Hub: "default", Instance: "instance"})
	defer unload(x)
	x.SetFormatLevel(history.EffectsLevel)
	if err := x.Replay(r.recorded); err != nil {
		t.Error(err)
	}
}
