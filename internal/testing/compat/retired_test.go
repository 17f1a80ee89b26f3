package compat

import (
	"regexp"
	"slices"
	"testing"
)

// retired matches the calls between nodes that no release from 0.5 on sends to another such release, and their
// forms. Nodes refuse older ones. A stored form never belongs here.
var retired = regexp.MustCompile(`^call orchestration/(episode|query)$|` +
	`^cluster/remotecode/testdata/wire\.txt: (episode|episode request|query of an execution)\.`)

func withoutRetired(lost []string) []string { return slices.DeleteFunc(lost, retired.MatchString) }

func TestOnlyRetiredCallsMayGo(t *testing.T) {
	inUse := []string{"call entity/operations", "cluster/remotecode/testdata/wire.txt: operations.Fit", "internal/steps/testdata/wire.txt: episode.Episode"}
	gone := []string{"call orchestration/query", "cluster/remotecode/testdata/wire.txt: episode.Episode"}
	if got := withoutRetired(slices.Concat(gone, inUse)); !slices.Equal(got, inUse) {
		t.Errorf("got %q, want %q", got, inUse)
	}
}
