package main

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/releases"
)

var recordRelease = flag.Bool("record-release", false, "write the surface of this program to testdata/released.txt, as that of the newest release")

// releasedFile has the name of the newest release, and then its [surface].
const releasedFile = "testdata/released.txt"

// TestReleasedSurfaceStays: all commands, flags, exit codes, routes and metrics of the newest release are
// still there. docs/reference/compatibility.md has the promise.
func TestReleasedSurfaceStays(t *testing.T) {
	newest, err := releases.Newest()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(releasedFile)
	if err != nil {
		t.Fatal(err)
	}
	released := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' || r == '\r' })
	if len(released) < 2 {
		t.Fatalf("%s has no surface", releasedFile)
	}
	own := ownSurface(t)
	for _, line := range released[1:] {
		if _, found := slices.BinarySearch(own, line); !found {
			t.Errorf("%s has this, and this program does not: %s", released[0], line)
		}
	}
	for _, line := range newLabels(released, own) {
		t.Errorf("a metric of %s has a new label, which changes the results of queries; add a metric instead: %s", released[0], line)
	}
	switch title := "release " + newest.Name; {
	case t.Failed(): // a new record must not hide the loss
	case *recordRelease:
		if err := os.WriteFile(releasedFile, []byte(title+"\n"+strings.Join(own, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	case released[0] != title:
		t.Errorf("%s is of %s, not of %s; see \"Make a release\" in docs/reference/releases.md", releasedFile, released[0], title)
	}
}

// newLabels returns the lines that add a label to a released metric.
func newLabels(released, own surface) (lines []string) {
	for _, line := range own {
		metric, _, isLabel := strings.Cut(line, " by ")
		if isLabel && strings.HasPrefix(metric, "metric ") && slices.Contains(released, metric) && !slices.Contains(released, line) {
			lines = append(lines, line)
		}
	}
	return lines
}

func TestNewLabels(t *testing.T) {
	released, want := surface{"metric a", "metric b", "metric b by x"}, surface{"metric a by x", "metric b by y"}
	if got := newLabels(released, slices.Concat(released, want, surface{"metric c", "metric c by x"})); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
