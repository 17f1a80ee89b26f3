//go:build long

package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// Each round sweeps once, and the event ends the loop.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{URL: x.World()})
		h := exploretest.Begin(x, Clean, Cleanup{Every: 20 * time.Minute})
		exploretest.Raise(x, 35*time.Minute, Stop, reprise.None{})
		last, _ := exploretest.End(x, h)
		if !x.Disturbed() {
			x.Equal(x.Count("/sweeps"), fmt.Sprint(last.Round))
		}
		if a, b := x.Count("/sweeps/1 "), x.Count("/sweeps/2 "); a > 1 || b > 1 || a+b != x.Count("") {
			x.Errorf("effects %q", x.Effects())
		}
	})
}
