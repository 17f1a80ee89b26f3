package layout

import (
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// Release is the release of this program. docs/reference/releases.md has the commit of each one.
const Release = "0.7"

// FormatLevel is the newest level of stored and sent forms that this program knows; docs/reference/releases.md has
// the level of each release. The level of a cluster is [Layout].FormatLevel. It rises to a new level only when every
// node knows that. docs/internals/recipes.md says when to raise this number.
const FormatLevel = history.NewestLevel

// OldestLevel is the lowest format level at which this program works: that of the previous release. It reads the data
// of all lower levels, but does not serve until it has raised their cluster to this one.
const OldestLevel = 7

// ErrNewerFormat: a newer version of the program wrote what was read.
var ErrNewerFormat = errors.New("data directory has a newer format")

// TooOldError says that a program does not know the format level of its cluster. It is an
// [ErrNewerFormat].
type TooOldError struct{ Cluster, Known int }

func (e *TooOldError) Error() string {
	return fmt.Sprintf("the cluster has format level %d, and this program knows only levels up to %d; start this node with the newer release that the other nodes run", e.Cluster, e.Known)
}

func (e *TooOldError) Is(target error) bool { return target == ErrNewerFormat }

// CheckLevel returns a [TooOldError] if a program that knows the levels up to known must not work
// with the layout.
func (l *Layout) CheckLevel(known int) error {
	if l.FormatLevel > known {
		return &TooOldError{l.FormatLevel, known}
	}
	return nil
}

// WithFormatLevel returns the layout with a higher format level; l itself if it has that.
func (l *Layout) WithFormatLevel(level int) *Layout {
	return l.with(func(next *Layout) { next.FormatLevel = max(l.FormatLevel, level) })
}
