//go:build long

package outcomes

import (
	"slices"
	"testing"
)

// Each case looks for the secret in logs, spans and metrics. These programs fail in the ways that quote it.
func TestTelemetryHasNoPayload(t *testing.T) {
	charge := func(with ...Feature) Step { return Step{Do: Charge, With: with} }
	programs := []Program{
		{Steps: []Step{charge(Panics)}},
		{Steps: []Step{charge(Declined)}},
		{Steps: []Step{{Do: Signal, With: features{Fragile}}}},
		{Steps: []Step{charge(Buggy)}},
		{Steps: []Step{charge(Renamed)}},
		{Scene: Payroll, With: features{Listed, Resorts}, Steps: []Step{charge(Slow), charge(Slow), charge(Slow)}},
	}
	programs = slices.Concat(programs, programs[:2], programs[:2]) // only some are traced
	for i := range programs {
		programs[i].Number = i
	}
	for _, with := range []features{nil, {Workers}} {
		check(t, Case{With: with, Programs: programs})
	}
}
