package fleet

import (
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// previousRelease is the one beside which this release runs.
const previousRelease = "0.6"

// UpgradeNotice says what holds until an upgrade is finished, and how to finish it. nextLevel and waitsFor are those of
// the cluster's description. It is empty if no node knows a higher level.
func UpgradeNotice(nextLevel int, waitsFor []string) string {
	if nextLevel == 0 {
		return ""
	}
	next := `"reprise cluster upgrade" finishes it.`
	if len(waitsFor) > 0 {
		next = "It waits, because " + strings.Join(waitsFor, ", and ") + "."
	}
	return "The upgrade is not finished: runs follow the safest rules of release " + previousRelease + ", and the cluster can still go back to it. " + next
}

// olderWorkers counts the Go workers that were built with the release before. Their programs may begin runs under the
// old rules. It is empty if there is none.
func olderWorkers(workers []history.Worker) string {
	n := 0
	for _, w := range workers {
		if w.Go != nil && w.Go.Release == previousRelease {
			n++
		}
	}
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%d built with Reprise %s, where a program may lack the safe rules until it is ported", n, previousRelease)
}
