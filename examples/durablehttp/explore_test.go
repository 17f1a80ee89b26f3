//go:build long

package main

import (
	"testing"

	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// The service renders one film.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{})
		service := newRenderer()
		if film, ok := exploretest.Execute(x, Render, Film{"Playtime", x.Serve(service)}); ok {
			x.Equal(film.File, "/films/1.mp4")
		}
		if len(service.films) > 1 || service.films[""] != "" {
			x.Errorf("films by key: %v", service.films)
		}
	})
}
