package rewind

import (
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// The code also retries children and calls of entities. If a later try has succeeded, the failed ones stay
// failed. The history does not name their first try, so a rewind knows a retry by its shape: a failure starts a
// timer, and when that fires, the code decides the same again. All tries share one encoding of the input.

// overcomeTries returns the last try for each failed one of a child or call that has succeeded in the end. If the final error
// wraps one of them, it was a loop, and the failures still matter.
func (p *Past) overcomeTries(wrapped map[*Decision]bool) map[*Decision]*Decision {
	earlier, found := p.earlierTries(), make(map[*Decision]*Decision)
	for last := range earlier {
		var failed []*Decision
		for try := earlier[last]; try != nil && last.HasResult() && !last.Void; try = earlier[try] {
			failed = append(failed, try)
		}
		if !slices.ContainsFunc(failed, func(d *Decision) bool { return wrapped[d] }) {
			for _, d := range failed {
				found[d] = last
			}
		}
	}
	return found
}

// earlierTries returns the failed try that each child or call repeats.
func (p *Past) earlierTries() map[*Decision]*Decision {
	type failure struct {
		intent history.Intent
		input  uint64 // a hash
		row    int64  // in which it arrived
	}
	failures := make(map[failure][]*Decision)
	waits := make(map[int64]map[int64]bool) // by the episode in which timers fired: those that started them
	executions := make(map[history.ExecutionID]bool)
	earlier := make(map[*Decision]*Decision)
	for _, d := range p.InDecidedOrder() {
		executions[d.execution] = true
		if d.Body.Kind() == history.KindTimerCreated && d.OutcomeRow > d.Row { // it has fired, even if the rewind repeats it
			if waits[d.OutcomeRow] == nil {
				waits[d.OutcomeRow] = make(map[int64]bool)
			}
			waits[d.OutcomeRow][d.Row] = true
		}
		if !d.IsWork() || d.Body.Kind() == history.KindTaskScheduled || !d.Failed() && len(failures) == 0 {
			continue
		}
		f := failure{input: d.request().input}
		f.intent, _ = history.IntentOf(d.Body)
		if of, _, cut := strings.Cut(string(f.intent.Target), ":"); cut && executions[history.ExecutionID(of)] || !history.KeyOfChild(f.intent.Target).IsZero() {
			f.intent.Target = "" // each try gets another generated ID
		}
		oldest := failure{row: -1}
		for f.row = range waits[d.Row] {
			if len(failures[f]) > 0 && (oldest.row < 0 || f.row < oldest.row) {
				oldest = f
			}
		}
		if list := failures[oldest]; len(list) > 0 {
			earlier[d], failures[oldest] = list[0], list[1:]
		}
		if f.row = d.OutcomeRow; d.Failed() {
			failures[f] = append(failures[f], d)
		}
	}
	return earlier
}
