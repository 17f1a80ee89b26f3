package admin

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// TestClusterShowsWhatIsDown: which partitions have lost their majority, and what a
// person can do.
func TestClusterShowsWhatIsDown(t *testing.T) {
	replicas := func(reachable ...bool) (all []client.Replica) {
		for i, r := range reachable {
			all = append(all, client.Replica{Node: fmt.Sprint("n", i+1), Voter: true, Reachable: r})
		}
		return all
	}
	slots := []client.SlotRange{{First: 0, Last: 1}}
	d := client.Cluster{
		Nodes: []client.Node{{Name: "n1", State: "alive", Release: "0.1"}, {Name: "n2", State: "dead"}, {Name: "n3", State: "alive", Release: "0.1"}},
		Self:  "n1",
		Partitions: []client.Partition{
			{ID: 0, Replicas: replicas(true, false, false)},
			{ID: 1, Slots: slots, Leader: "n1", Replicas: replicas(true, false, true)},
			{ID: 2, Slots: slots, Replicas: replicas(true, false, true)}, // it elects
			{ID: 3, Slots: slots, Replicas: replicas(true, false, false)},
		},
	}
	var out bytes.Buffer
	if err := printCluster(&cli.Program{Stdout: &out}, d); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"DOWN: system, 3. ", "n2 (does not answer)", "n3 (runs, but has lost its replicas", "is cut off: ask them", "reprise recover --help"} {
		if !strings.Contains(out.String(), text) {
			t.Errorf("it does not show %q:\n%s", text, &out)
		}
	}
	out.Reset()
	d.Nodes[2].Release = "" // it has not answered n1
	if err := printCluster(&cli.Program{Stdout: &out}, d); err != nil {
		t.Fatal(err)
	}
	if text := out.String(); !strings.Contains(text, "n3 (runs, but n1 cannot connect to it)") || !strings.Contains(text, "Recover nothing yet") || strings.Contains(text, "reprise recover") {
		t.Errorf("it does not say that nothing may be lost:\n%s", text)
	}
	d.Nodes[2].Release = "0.1"
	out.Reset()
	d.Partitions[3].Replicas[2].Damage = "its log ends at 5, but reached 9 before"
	if err := printCluster(&cli.Program{Stdout: &out}, d); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"n3 (damaged)", "n3: its log ends at 5, but reached 9 before (3)", "n3 (has damaged replicas)"} {
		if !strings.Contains(out.String(), text) {
			t.Errorf("it does not show %q:\n%s", text, &out)
		}
	}
	out.Reset()
	d.Partitions = d.Partitions[1:3]
	if err := printCluster(&cli.Program{Stdout: &out}, d); err != nil || strings.Contains(out.String(), "DOWN") {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestClusterShowsCatchUps(t *testing.T) {
	var out bytes.Buffer
	printCatchUps(&cli.Program{Stdout: &out}, client.Cluster{Partitions: []client.Partition{{ID: 1, Replicas: []client.Replica{
		{Node: "n1"},
		{Node: "n2", CatchUp: api.CatchUp{Stage: "snapshot", DoneBytes: 1e9, LeftBytes: 3e9, TimeLeft: 90 * time.Second}},
		{Node: "n3", CatchUp: api.CatchUp{Stage: "log", LeftBytes: 2e6, Code: "too-slow", Reason: "why"}},
	}}}})
	const want = `
CATCHING UP:
  n2, partition 1: snapshot, 25% of 4.0 GB, about 1m30s left
  n3, partition 1: log, 2.0 MB behind
    CANNOT CATCH UP (too-slow): why
`
	if out.String() != want {
		t.Error(&out)
	}
}

// TestClusterShowsClocks: who differs, and what to do where that is too much.
func TestClusterShowsClocks(t *testing.T) {
	d := client.Cluster{Nodes: []client.Node{
		{Name: "n1", ClockAhead: time.Hour, ClockWrong: true}, {Name: "n2", ClockAhead: -3 * time.Millisecond}, {Name: "n3"},
	}}
	for node, want := range map[int]string{0: "1h0m0s ahead, WRONG", 1: "3ms behind", 2: "-"} {
		if got := clockOf(d.Nodes[node]); got != want {
			t.Errorf("the clock of node %d is shown as %q, want %q", node, got, want)
		}
	}
	var out bytes.Buffer
	printClocks(&cli.Program{Stdout: &out}, d)
	if text := out.String(); strings.Count(text, "CLOCK") != 1 || !strings.Contains(text, "clock of n1 is 1h0m0s ahead of the clocks of most nodes") || !strings.Contains(text, "Set the clock") {
		t.Errorf("of one wrong clock it says\n%s", text)
	}
}

func TestClusterShowsProblems(t *testing.T) {
	var out bytes.Buffer
	printProblems(&cli.Program{Stdout: &out}, client.Cluster{Nodes: []client.Node{{Name: "n1", Problems: []string{"its disk is slow"}}, {Name: "n2"}}})
	if want := "\nPROBLEM: n1 gives leaderships away: its disk is slow\n"; out.String() != want {
		t.Errorf("it prints %q, want %q", &out, want)
	}
}
