//go:build long

package main

import (
	"errors"
	"slices"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/exampletest"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestMain(m *testing.M) { exampletest.Main(m, bind) }

// A node dies after it has indexed a document, and before that is recorded.
func TestEachDocumentIsIndexedOnce(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes")
	var index outside.Service
	world := exampletest.Serve(t, &index)
	c := exampletest.Start(t, world)
	ctx := exampletest.Context(t)

	first := world.Hold("/index")
	h, err := client.Run(ctx, c.Client, Reindex, "acme")
	if err != nil {
		t.Fatal(err)
	}
	c.Kill(first.By())

	report, err := h.Result(ctx)
	exampletest.Equal(t, report, reprise.BatchReport{Done: documents - 1, Failed: 1}, err)
	effects := slices.Sorted(slices.Values(index.Effects()))
	if len(effects) != documents-1 || len(slices.Compact(effects)) != documents-1 || world.Asked("/index") < documents {
		t.Errorf("%d requests had the effects %q", world.Asked("/index"), index.Effects())
	}
	var failed []int
	for f, err := range client.FailedItems[Document](ctx, c.Client, h.ID()) {
		if err != nil || !errors.Is(f.Err, ErrDamaged) {
			t.Fatal(f, err)
		}
		failed = append(failed, f.Item.Number)
	}
	exampletest.Equal(t, failed, []int{damaged}, nil)
}
