package preview

import (
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// TerminateTree returns the preview of a recursive termination. others counts the running sub-orchestrations
// for which the instance does not wait. incomplete says that there may be more.
func TerminateTree(c history.Change, f api.Forecast, others int, incomplete bool) history.Preview {
	var s consequences
	switch refusal := Refusal(c, f); {
	case refusal == "":
		s.ofTerminate(f.Instance, true)
	case others == 0 && !incomplete:
		return history.Preview{Refusal: refusal}
	default:
		s.add("It has ended already, and stays as it is.")
	}
	s.count(others, "1 sub-orchestration that it does not wait for is terminated.", "%d sub-orchestrations that it does not wait for are terminated.")
	if incomplete {
		s.add("The preview has not counted all sub-orchestrations. All that still run are terminated.")
	}
	return history.Preview{Consequences: s, Incomplete: incomplete}
}
