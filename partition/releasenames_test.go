package partition

import (
	"slices"
	"strconv"
	"testing"
)

func TestARecordKeepsTheNewestReleases(t *testing.T) {
	var r Record
	var all []string
	for i := range 3 * maxOtherReleases {
		all = append(all, strconv.Itoa(i))
		r.RanBy(all[i])
	}
	want := all[len(all)-maxOtherReleases-1:]
	if !slices.Equal(r.allReleases(), want) || r.TouchedBy(want[0]) || r.TouchedBy(r.Release) || r.TouchedBy("") {
		t.Fatalf("got %q, want %q", r.allReleases(), want)
	}
	before := r
	r.RanBy(want[0]) // a rollback
	if !slices.Equal(r.allReleases(), slices.Concat(want[1:], want[:1])) || !slices.Equal(before.allReleases(), want) {
		t.Errorf("after a rollback, the record has %q, and its earlier copy %q", r.allReleases(), before.allReleases())
	}
}
