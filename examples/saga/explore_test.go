//go:build long

package main

import (
	"testing"

	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// A trip is booked as a whole or undone, or the steps that stay are named.
func TestExplore(t *testing.T) {
	for _, city := range []string{"Lisbon", "Atlantis"} {
		exploretest.Run(t, func(x *exploretest.Trial) {
			bind(x.Registry, outside.World{URL: x.World()})
			_, ok := exploretest.Execute(x, Book, Trip{"Ada", city, 42000}, ErrNoSuchCity)
			x.Settled(ok, TakeSeat.Name(), "/seats/take", "/seats/free")
			x.Settled(ok, TakeRoom.Name(), "/rooms/take", "/rooms/free")
			x.Settled(ok, Charge.Name(), "/charges", "/refunds")
			x.Settled(ok, Issue.Name(), "/tickets", "")
		})
	}
}
