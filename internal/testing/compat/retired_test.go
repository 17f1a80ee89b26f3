package compat

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// retired matches what the previous release neither sends nor needs at its own format level. Nodes refuse older ones.
// A stored form belongs here only if data that has it opens with the same meaning.
var retired = regexp.MustCompile(strings.Join([]string{
	`^cluster/remotecode/testdata/wire\.txt: (episode|episode request|query of an execution)\.`,
	// Only leaders of 0.5 read this field of the answer.
	`^cluster/remotecode/testdata/wire\.txt: operations\.Fit$`,
	// Release 0.6 reads these only for a rewind without a guard.
	`^cluster/testdata/wire\.txt: forecast\.Rewind\.(Dated|Handled|Interrupted)$`,
	// Release 0.6 reads the first only without a plan, and sends notes only to a leader that says that it lacks them.
	`^cluster/testdata/wire\.txt: forecast\.Rewind\.(NeedsRepeats|LacksNotes)$`,
	`^cluster/testdata/wire\.txt: (forecast|rewind) request\.Found\.Notes\.1$`,
	// Every task hub parks, and its stored "edition" says so to 0.6. The archives of e2e/olddata have this key.
	`^cluster/testdata/wire\.txt: .*\.parkNondeterministic$`,
}, "|"))

func withoutRetired(lost []string) []string { return slices.DeleteFunc(lost, retired.MatchString) }

func TestOnlyRetiredFormsMayGo(t *testing.T) {
	inUse := []string{
		"cluster/remotecode/testdata/wire.txt: operations request.Fit",
		"cluster/testdata/wire.txt: layout.OtherHubs.edition",
		"internal/steps/testdata/wire.txt: episode.Episode",
	}
	gone := []string{"cluster/remotecode/testdata/wire.txt: episode.Episode"}
	if got := withoutRetired(slices.Concat(gone, inUse)); !slices.Equal(got, inUse) {
		t.Errorf("got %q, want %q", got, inUse)
	}
}
