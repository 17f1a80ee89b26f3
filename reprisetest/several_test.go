//go:build long

package reprisetest_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	whereTwice = reprise.NewOrchestrator[time.Duration, []string]("where.twice")
	whereNow   = reprise.NewActivity[reprise.None, string]("where.now", reprise.Local())
)

// whereRegistry has an orchestrator that returns its node before and after a pause.
func whereRegistry() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, whereNow, func(ctx context.Context, _ reprise.None) (string, error) { return reprise.Attempt(ctx).Node, nil })
	reprise.Bind(r, whereTwice, func(o *reprise.Orchestration, pause time.Duration) ([]string, error) {
		before, err := whereNow.Call(o, reprise.None{})
		if err == nil {
			err = o.Sleep(pause)
		}
		if err != nil {
			return nil, err
		}
		after, err := whereNow.Call(o, reprise.None{})
		return []string{before, after}, err
	})
	return r
}

func TestSeveralNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := reprisetest.Start(t, whereRegistry(), reprisetest.Nodes(3))
		for round := range 3 {
			id := reprise.InstanceID(fmt.Sprint("round-", round))
			h, err := client.Run(t.Context(), nodes.Client(), whereTwice, time.Minute, client.WithID(id))
			if err != nil {
				t.Fatal(err)
			}
			victim := nodes.Leader(id)
			nodes.Kill(victim)
			if next := nodes.Leader(id); next == victim {
				t.Errorf("%s still leads", victim)
			}
			if where, err := h.Result(t.Context()); err != nil || where[1] == victim {
				t.Fatalf("without %s, it ran on %v, %v", victim, where, err)
			}
			nodes.Restart(victim)
		}

		// The data survives the loss of all nodes, however they come back.
		for _, change := range []func(string){nodes.Kill, nodes.Restart} {
			change("n1")
			change("n2")
			change("n3")
		}
		nodes.Kill("n2")
		nodes.Crash()
		if in, err := nodes.Client().Status(t.Context(), "round-0"); err != nil || !in.Status.Ended() {
			t.Errorf("after the crash: %v, %v", in.Status, err)
		}
		nodes.Kill("n2") // a test may end without a majority
		nodes.Kill("n3")
	})
}

func TestSeveralNodesInRealTime(t *testing.T) {
	t.Parallel()
	nodes := reprisetest.Start(t, whereRegistry(), reprisetest.Nodes(3))
	victim := nodes.Leader("one")
	nodes.Kill(victim)
	where, err := client.Execute(t.Context(), nodes.Client(), whereTwice, 0, client.WithID("one"))
	if err != nil || where[0] == victim {
		t.Errorf("without %s, it ran on %v, %v", victim, where, err)
	}
}
