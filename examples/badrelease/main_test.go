//go:build long

package main

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/exampletest"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/preflight"
)

// release is the environment variable with the release that a node process runs.
const release = "EXAMPLE_RELEASE"

func TestMain(m *testing.M) { exampletest.Main(m, bind(os.Getenv(release))) }

// The numbers are the steps of the recipe in docs/develop/versioning.md.
func TestWeShippedABadRelease(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes")
	t.Setenv(release, "1")
	var world outside.Service
	c := exampletest.Start(t, exampletest.Serve(t, &world))
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	deploy := func(number string, nodes int) {
		t.Setenv(release, number)
		for _, n := range c.Nodes[:nodes] {
			c.Kill(n.Name())
			c.Restart(n.Name())
		}
	}
	place := func(id history.InstanceID) {
		_, err := client.Run(t.Context(), c.Client, Place, string(id), client.WithID(id))
		must(err)
		c.Until(id, func(in client.Instance) bool { return slices.Contains(in.Waiting, `event "delivered"`) })
	}
	deliver := func(id history.InstanceID) { must(client.Raise(t.Context(), c.Client, id, Delivered, reprise.None{})) }
	completed := func(in client.Instance) bool { return in.Status == history.Completed }

	place("lamp")
	place("chair")
	deploy("2", 3)
	place("table")
	deliver("lamp")
	c.Until("lamp", func(in client.Instance) bool { return in.Parked != "" })

	// 1. See the difference.
	answer, err := c.Client.Why(t.Context(), "lamp")
	must(err)
	exampletest.Equal(t, answer.Chain[0].Cause.State, history.CodeMismatch, nil)

	// 2. One node with release 1 continues the parked order.
	deploy("1", 1)
	c.Until("lamp", completed)

	// 3. and 4. Only release 3 fits both the chair and the table.
	for number, want := range map[string]error{"1": preflight.ErrMismatch, "2": preflight.ErrMismatch, "3": nil} {
		if err := check(t.Context(), c.Client, number); !errors.Is(err, want) {
			t.Errorf("preflight of release %s: %v, want %v", number, err, want)
		}
	}
	deploy("3", 3)
	place("bed")
	for _, id := range []history.InstanceID{"chair", "table", "bed"} {
		deliver(id)
		c.Until(id, completed)
	}
	exampletest.Equal(t, world.Effects(), []string{
		`/charges "lamp"`, `/charges "chair"`, `/letters "table"`, `/charges "table"`, `/letters "bed"`, `/charges "bed"`,
	}, nil)
}
