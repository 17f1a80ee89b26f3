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
		r.Releases.RanBy(all[i])
	}
	want := all[len(all)-maxOtherReleases-1:]
	if !slices.Equal(r.Releases.allReleases(), want) || r.Releases.TouchedBy(want[0]) || r.Releases.TouchedBy(r.Releases.Last) || r.Releases.TouchedBy("") {
		t.Fatalf("got %q, want %q", r.Releases.allReleases(), want)
	}
	before := r
	r.Releases.RanBy(want[0]) // a rollback
	if !slices.Equal(r.Releases.allReleases(), slices.Concat(want[1:], want[:1])) || !slices.Equal(before.Releases.allReleases(), want) {
		t.Errorf("after a rollback, the record has %q, and its earlier copy %q", r.Releases.allReleases(), before.Releases.allReleases())
	}
}
