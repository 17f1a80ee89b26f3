package leader

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// addBackOffs adds the steps that the code tries again after a timer.
func (cs *causes) addBackOffs(retries []history.CodeRetry) {
	for _, r := range retries {
		if r.Due.IsZero() || r.AwaitsRepair() { // these are pending activities
			continue
		}
		c := history.Cause{
			Kind: history.WaitsForActivity, State: history.CodeBacksOff, Target: r.Name, Task: &r.Decision,
			Since: r.First, Until: r.Due, Attempt: r.Attempt, LastFailure: r.LastFailure,
		}
		if r.Kind != history.WaitsForActivity { // no child or entity holds it up now
			c.Kind, c.Target, c.Name, c.Reason = history.WaitsForTimer, "", r.Name, fmt.Sprintf("attempt %d of %s", r.Attempt, r.Step())
		}
		cs.add(c)
	}
}

// codeRetryOf returns the retry that a decision serves.
func codeRetryOf(retries []history.CodeRetry, decision int32) (history.CodeRetry, bool) {
	for _, r := range retries {
		if r.Decision == decision {
			return r, true
		}
	}
	return history.CodeRetry{}, false
}
