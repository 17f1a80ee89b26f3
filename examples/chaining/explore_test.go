//go:build long

package main

import (
	"testing"

	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// Each step happens once, and only after the one before it.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{URL: x.World()})
		_, ok := exploretest.Execute(x, Fulfil, Order{"Ada", "lamp", 4200})
		x.Sequence(ok, "/charges", "/parcels", "/letters")
	})
}
