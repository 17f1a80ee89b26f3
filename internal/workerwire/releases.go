package workerwire

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// The format level of a cluster says nothing about its Go workers, so nodes go by [history.GoWorker].Release.

// levelOfRelease has the format level of each earlier release whose Go workers get work.
var levelOfRelease = map[string]int{"0.6": 7}

// CheckRelease returns an error if the Go workers of a release of Reprise are too old to get work. There were no
// Go workers before 0.4.
func CheckRelease(release string) error {
	if release == "0.4" || release == "0.5" {
		return fmt.Errorf("the worker was built with release %s of Reprise, and this node needs 0.6 or later; "+
			"upgrade the module github.com/reprise-run/reprise in the worker's program, and deploy it again", release)
	}
	return nil
}

// CanReadAll reports whether the Go workers of a release know every form that this program writes.
func CanReadAll(release string) bool {
	_, earlier := levelOfRelease[release]
	return !earlier
}

// CanRead reports whether the Go workers of a release can replay an event.
func CanRead(release string, e history.Event) bool {
	p, isPatch := e.Body.(*history.PatchApplied)
	if !isPatch {
		return len(history.PayloadOf(e.Body))+int(e.Omitted) <= history.OldPayloadBytes || CanReadAll(release)
	}
	return CanReadAll(release) || e.Seed().IsZero() && patches.Table[patches.NameOf(p.Patch)].Level <= levelOfRelease[release]
}
