package console

import (
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
)

func TestCellOfReplicaThatCatchesUp(t *testing.T) {
	for c, want := range map[api.CatchUp]replica{
		{Stage: "snapshot", DoneBytes: 1e9, LeftBytes: 3e9}: {"Catching up: snapshot, 25% of 4.0 GB", "warning"},
		{Stage: "log", Code: "too-slow", Reason: "why"}:     {"Cannot catch up: why", "failed"},
	} {
		p := client.Partition{Replicas: []client.Replica{{Node: "n", Reachable: true, CatchUp: c}}}
		if got := (health{}).Replica(p, "n"); got != want {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}
