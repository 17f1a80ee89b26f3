package manage

import (
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// No version of a name with unread instances looks unused.
func TestSumCodeUses(t *testing.T) {
	got := sumCodeUses([]history.CodeUse{
		{Name: "b", Open: 1}, {Name: "a", Version: "3", Open: 5, AtLeast: true}, {Name: "a", Version: "2", Open: 1, Parked: 1}, {Name: "b", Open: 2},
	}, []string{"a@1", "a@3", "b@1", "a@1"})
	want := []history.CodeUse{
		{Name: "a", Version: "1", AtLeast: true}, {Name: "a", Version: "2", Open: 1, Parked: 1, AtLeast: true},
		{Name: "a", Version: "3", Open: 5, AtLeast: true}, {Name: "b", Open: 3},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
