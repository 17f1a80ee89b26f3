package local

import "testing"

func TestGroupNames(t *testing.T) {
	if got := GroupNames([]uint32{0, 1, 2, 5, 7, 8}); got != "groups 0-2, 5, 7-8" {
		t.Error(got)
	}
}
