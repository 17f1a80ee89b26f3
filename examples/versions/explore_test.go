//go:build long

package main

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// Each version does its steps once, in order.
func TestExplore(t *testing.T) {
	for version, want := range map[string][]string{"1.0": {"/letters", "/charges", "/parcels"}, "2.0": {"/charges", "/parcels"}} {
		exploretest.Run(t, func(x *exploretest.Trial) {
			bindSecond(x.Registry, outside.World{URL: x.World()})
			h := exploretest.Begin(x, Fulfil.Version(version), Order{"lamp", 4200})
			exploretest.Raise(x, time.Minute, Packed, reprise.None{})
			_, ok := exploretest.End(x, h)
			x.Sequence(ok, want...)
		})
	}
}
