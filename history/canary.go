package history

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"
)

// Canary gives one release of the Go workers of a task hub a share of the new runs. While it is set, a run stays with
// the release that began it. The zero value is no canary.
type Canary struct {
	// Release is the [GoWorker.ShortProgram] of its workers.
	Release string `json:"release"`
	// Percent is its share of the new runs, from 0 to 100.
	Percent float64 `json:"percent"`
	// AutoStop sets Percent to 0 when its runs fail clearly more often than those of other releases.
	AutoStop bool `json:"autoStop,omitempty"`

	// The cluster sets the other fields.

	// Since is when the canary was set, or last got a share after it had none.
	Since time.Time `json:"since,omitzero"`
	// Stopped is when it has stopped itself, and Why has the figures, for people.
	Stopped time.Time `json:"stopped,omitzero"`
	Why     string    `json:"why,omitempty"`
}

// UnmarshalJSON takes the [ReleaseName] of Release, because release 0.5 has stored it as it was given.
func (c *Canary) UnmarshalJSON(data []byte) error {
	type plain Canary
	err := json.Unmarshal(data, (*plain)(c))
	c.Release = cmp.Or(ReleaseName(c.Release), c.Release)
	return err
}

// IsSet reports whether there is a canary, even one without a share.
func (c Canary) IsSet() bool { return c.Release != "" }

// maxReleaseBytes bounds the name of a canary.
const maxReleaseBytes = 256

// Check says what is wrong with a canary.
func (c Canary) Check() error {
	switch {
	case ReleaseName(c.Release) == "" || len(c.Release) > maxReleaseBytes:
		return fmt.Errorf("release %.40q: want a name of 1 to %d bytes", c.Release, maxReleaseBytes)
	case !(c.Percent >= 0 && c.Percent <= 100):
		return fmt.Errorf("a share of %v percent; want 0 to 100", c.Percent)
	}
	return nil
}

// Has reports whether a Go worker belongs to the canary.
func (c Canary) Has(w *GoWorker) bool { return c.IsSet() && w.ShortProgram() == c.Release }

// Releases describes the releases of the Go workers of a task hub.
type Releases struct {
	Canary Canary       `json:"canary,omitzero"`
	All    []ReleaseUse `json:"releases"`
	// AtLeast is set if there are too many open runs to read them all.
	AtLeast bool `json:"atLeast,omitempty"`
}

// ReleaseUse describes one release.
type ReleaseUse struct {
	// Release is the [GoWorker.ShortProgram] of its workers. It is empty for the sum of nodes, and of releases that have left.
	Release string `json:"release"`
	Workers int    `json:"workers"`
	// Open counts the open runs that it ran last, and the open children that it has started.
	Open int64 `json:"open"`
	// Recent counts its share of the newest runs, and Failed those of them that have failed, that their code has parked,
	// or that have a step which keeps failing.
	Recent int64 `json:"recent"`
	Failed int64 `json:"failed"`
	// Needed says why its workers should stay, for people. Empty: they can be switched off.
	Needed string `json:"needed,omitempty"`
	// Withdrawn is set if an operator has withdrawn it, so that its workers get no work.
	Withdrawn bool `json:"withdrawn,omitempty"`
}
