package rewind

import (
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// The code also retries children and calls of entities. If a later try has succeeded, the failed ones must not run
// again. The history does not name their first try, so a rewind knows a retry by its shape: a failure starts a
// timer, and when that fires, the code decides the same again. All tries share one encoding of the input.

// skipRetried makes one step of the tries of each child or call that has succeeded in the end. The code gets the
// result from the first try that it waits for again.
func (w *Plan) skipRetried() {
	all := w.Past.InDecidedOrder()
	earlier := w.Past.earlierTries(all)
	var chains [][]*Decision // each from the success back to the first try
	for _, d := range all {
		if earlier[d] == nil || !d.HasResult() || d.Void {
			continue
		}
		chain := []*Decision{d}
		for try := earlier[d]; try != nil; try = earlier[try] {
			chain = append(chain, try)
		}
		chains = append(chains, chain)
	}
	for _, chain := range chains {
		if !slices.ContainsFunc(chain[1:], func(d *Decision) bool { return w.wrapped[d] }) { // otherwise it was a loop, and the failure still matters
			w.moveResult(chain[0], chain[1:])
		}
	}
}

// moveResult skips the failed tries that the history loses. If one is open at the cut, it takes the place of the success.
func (w *Plan) moveResult(success *Decision, failed []*Decision) {
	for _, d := range failed {
		if d.Skipped = d.Row >= w.Cut; d.IsOpen(w.Cut) {
			result := *success.Outcome
			result.Body = OutcomeFor(result.Body, d.ID)
			d.Outcome, success.Skipped = &result, true
		}
	}
}

// earlierTries returns the failed try that each child or call repeats.
func (p *Past) earlierTries(all []*Decision) map[*Decision]*Decision {
	type failure struct {
		intent history.Intent
		input  uint64 // a hash
		row    int64  // in which it arrived
	}
	failures := make(map[failure][]*Decision)
	waits := make(map[int64]map[int64]bool) // by the episode in which timers fired: those that started them
	executions := make(map[history.ExecutionID]bool)
	earlier := make(map[*Decision]*Decision)
	for _, d := range all {
		executions[d.execution] = true
		if d.Body.Kind() == history.KindTimerCreated && d.OutcomeRow > d.Row { // it has fired, even if the rewind repeats it
			if waits[d.OutcomeRow] == nil {
				waits[d.OutcomeRow] = make(map[int64]bool)
			}
			waits[d.OutcomeRow][d.Row] = true
		}
		if !d.IsWork() || d.Tries != nil || !d.Failed() && len(failures) == 0 {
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
