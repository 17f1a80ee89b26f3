package rollout

import (
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

func TestShapesOrderReleases(t *testing.T) {
	for name, c := range map[string]struct {
		shapes string // of the releases 10, 11, ...; each runs for three days
		writer uint64
		older  []uint64
	}{
		"a revert":               {"aba", 11, []uint64{10, 12}},
		"builds after a revert":  {"abaaaa", 11, []uint64{10, 12, 13, 14, 15}},
		"a revert has written":   {"abab", 12, []uint64{10, 11}}, // 13 may be a repaired migration
		"a new shape":            {"abc", 11, []uint64{10}},
		"a removal, long after":  {"abbba", 11, []uint64{10}},
		"no writer":              {"abc", contract.UnknownWriter, []uint64{10, 11}},
		"no writer and a revert": {"aba", contract.UnknownWriter, []uint64{10, 11, 12}},
	} {
		r, day := Releases{known: map[nameHash][]sighting{}}, time.Unix(0, 0)
		for i, shape := range c.shapes {
			r.add(hashOf("", "card"), sighting{ID: uint64(10 + i), Shape: uint64(shape), First: day.AddDate(0, 0, 3*i), Last: day.AddDate(0, 0, 3*i+3)})
		}
		if older := r.Older(history.Work{Hub: "shop", Name: "card"}, c.writer, day); !slices.Equal(older, c.older) {
			t.Errorf("%s: older are %v, want %v", name, older, c.older)
		}
	}
}
