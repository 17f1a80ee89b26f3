package instances

import (
	"slices"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// waitsOf separates what an instance waits for from the updates that it accepts meanwhile.
func waitsOf(in client.Instance) (waits, accepts []string) {
	for _, c := range in.Causes {
		if c.Kind == history.WaitsForUpdate {
			accepts = append(accepts, c.String())
		}
	}
	waits = slices.DeleteFunc(slices.Clone(in.Waiting), func(text string) bool { return slices.Contains(accepts, text) })
	if len(waits) == 0 {
		return accepts, nil
	}
	return waits, accepts
}
