//go:build long

package main

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// An answer in time counts, also if the run stalls until its time is over.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{URL: x.World()})
		h := exploretest.Begin(x, Approve, Expense{"a lamp", 4200, []Approver{{"ada", 20 * time.Minute}, {"bob", 30 * time.Minute}}})
		exploretest.Raise(x, 40*time.Minute, Decided, Decision{"bob", true})
		if decision, ok := exploretest.End(x, h); ok {
			x.Equal(decision, "{bob true}")
		}
		x.Sequence(false, "/letters/ada", "/letters/bob") // after a stall, the answer may come before the second letter
	})
}
