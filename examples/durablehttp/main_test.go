//go:build long

package main

import (
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/exampletest"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestMain(m *testing.M) { exampletest.Main(m, bind) }

// The leader dies after the renderer has begun, and before that is recorded. The film is
// rendered once, and the orchestration gets the result.
func TestRenderedOnce(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes")
	films := newRenderer()
	service := exampletest.Serve(t, films)
	c := exampletest.Start(t, nil)
	ctx := exampletest.Context(t)

	begun := service.Hold("/films")
	h, err := client.Run(ctx, c.Client, Render, Film{"Playtime", service.URL()})
	if err != nil {
		t.Fatal(err)
	}
	begun.By()
	c.KillLeader(h.ID())
	begun.Release()

	film, err := h.Result(ctx)
	exampletest.Equal(t, film, Rendered{"/films/1.mp4"}, err)
	films.mu.Lock()
	defer films.mu.Unlock()
	if n := len(films.films); n != 1 {
		t.Errorf("%d films were rendered, want 1", n)
	}
}
