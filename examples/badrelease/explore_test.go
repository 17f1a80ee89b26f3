//go:build long

package main

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// Each release does its steps once, in order.
func TestExplore(t *testing.T) {
	for release, want := range map[string][]string{"1": {"/charges"}, "3": {"/letters", "/charges"}} {
		exploretest.Run(t, func(x *exploretest.Trial) {
			bind(release)(x.Registry, outside.World{URL: x.World()})
			h := exploretest.Begin(x, Place, "lamp")
			exploretest.Raise(x, time.Minute, Delivered, reprise.None{})
			_, ok := exploretest.End(x, h)
			x.Sequence(ok, want...)
		})
	}
}
