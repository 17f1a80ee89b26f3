package schedule

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// declare declares the schedule with the name of the release as its description.
func (b *board) declare(release string, gone ...string) Answer {
	spec := b.spec
	spec.Description = release
	return b.change(Command{Action: Declare, Spec: &spec, Release: release, Gone: gone})
}

func TestStragglerStaysOlderThanManyReleases(t *testing.T) {
	b := newBoard(t, func(s *Spec) { s.Description = "first" })
	b.declare("first")
	b.change(Command{Action: Pause})
	for i := range 2 * history.MaxDeclarers {
		if release := fmt.Sprint("v", i); !b.declare(release, slices.Clone(b.s.Releases[1:])...).Changed || b.declare("first").Changed {
			t.Fatalf("after %s, it follows %+v", release, b.s.Declared)
		}
	}
	if len(b.s.Releases) != history.FewDeclarers || !b.s.Paused {
		t.Errorf("it knows %v, and is paused: %v", b.s.Releases, b.s.Paused)
	}
}

func TestOperatorsChangeEndsWhenTheNewestCodeAgrees(t *testing.T) {
	b := newBoard(t, func(s *Spec) { s.Description = "v1" })
	if b.change(Command{Action: Reset}).Error == "" {
		t.Error("a schedule that no code declares was reset")
	}
	want := func(description, status string) {
		t.Helper()
		if b.s.Spec.Description != description || b.s.Declared.Status != status {
			t.Errorf("it is %q and %+v, want %q and %s", b.s.Spec.Description, b.s.Declared, description, status)
		}
	}
	b.declare("v1")
	b.declare("v2")
	b.change(Command{Action: Replace, Spec: &b.spec})
	b.declare("v1", "v2") // v2 restarts
	b.declare("v2")
	want("v1", Differs)
	b.change(Command{Action: Declare, Spec: &b.spec, Release: "v3"})
	want("v1", Applied)
	b.declare("v4")
	want("v4", Applied)
}
