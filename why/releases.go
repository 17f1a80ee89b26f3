package why

import (
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// aboutReleases names the releases of the user's code that have worked for an orchestration.
func aboutReleases(id history.InstanceID, f Facts) (all []string) {
	if f.Release != "" {
		all = append(all, fmt.Sprintf("Release %s of your code ran %s last.", f.Release, id))
	}
	if len(f.OtherReleases) > 0 {
		all = append(all, fmt.Sprintf("Activities, children or earlier turns of %s ran on release %s.", id, strings.Join(f.OtherReleases, " and ")))
	}
	return all
}

// mayBeBadRelease reports whether a bug in the user's code may be behind a cause.
func mayBeBadRelease(c history.Cause) bool {
	return c.Kind == history.WaitsForCode || c.Kind == history.WaitsForDecision || c.LastFailure != "" || c.Lost
}
