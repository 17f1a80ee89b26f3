//go:build long

package main

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// Each reading counts once, and one report has their sum.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{URL: x.World()})
		x.Start()
		for range every {
			x.Must(client.Signal(x.Context(), x.Client, City.Key("oslo"), Measure, 2))
		}
		time.Sleep(12 * time.Hour)
		x.Sequence(!x.Disturbed(), "/oslo/100 200")
	})
}
