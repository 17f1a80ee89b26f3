//go:build long

package main

import (
	"testing"

	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// The first region comes first, and the report tells the truth about the other.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{URL: x.World()})
		h := exploretest.Begin(x, Rollout, Release{"1.2", []string{"faroe", "asia"}})
		report, ok := exploretest.End(x, h)
		x.Sequence(len(report.Installed) == 2 || !x.Disturbed(), "/faroe/drain", "/faroe/install", "/faroe/open", "/asia/drain", "/asia/install", "/asia/open")
		if ok {
			x.Equal(len(report.Installed)+len(report.Failed), "2")
		}
		x.Settled(len(report.Installed) == 2, Open.Name(), "/asia/open", "")
	})
}
