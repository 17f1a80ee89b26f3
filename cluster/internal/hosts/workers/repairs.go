package workers

import (
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// A wrapper that repairs faults of its SDK numbers them, and states those of a turn in its custom status. Later work
// items list them in a property. Workers without the wrapper see nothing of that, and may pass other faults unrepaired.

// repairPatch begins the record of a turn's repairs.
const repairPatch = "durabletask.repaired: "

func repairRecord(faults [2]uint32) *history.PatchApplied {
	return &history.PatchApplied{Patch: fmt.Sprintf("%s%d-%d", repairPatch, faults[0], faults[1])}
}

// listRepairs adds the property to a request. Without it, a worker knows that the server cannot record a repair.
func (x *execution) listRepairs(head *encoder) {
	if x.steps == nil {
		head.property("reprise.repaired", strings.Join(x.repairs, ","))
	}
}
