package partition

import (
	"bytes"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Only the history has the name of a timer. A status searches at most so much of its end.
const (
	limitSearchEpisodes = 64
	limitSearchBytes    = 256 << 10
)

// longestFinishLimit is at least the FinishLimit of the authoring API.
const longestFinishLimit = 11 * time.Minute

// limitedWork says what a timer of a name cancels.
var limitedWork = map[string]string{
	history.FinishLimitTimer:  "the work that is left at the end of a block",
	history.SectionGraceTimer: "a critical section in its grace",
	history.SectionWaitTimer:  "the wait of a step for the critical section of another coroutine",
	history.CleanupLimitTimer: "the cleanup after its cancellation",
}

// DescribeLimits gives the state [history.WorkFinishes] to the timers among the causes that cancel work.
func DescribeLimits(s Reader, a Address, r *Record, causes []history.Cause) error {
	if !r.CleansUp() || r.Worker == nil && r.Activities+r.Children+r.Calls+r.Sections+r.Timers < 2 {
		return nil
	}
	timers := map[int32]*history.Cause{}
	for i, c := range causes {
		if c.Kind == history.WaitsForTimer && c.Task != nil && c.State == "" && (r.Sections > 0 || c.Until.Sub(r.Updated) <= longestFinishLimit) {
			timers[*c.Task] = &causes[i]
		}
	}
	h, read := HistoryReader{Address: a, Execution: r.StoredAs()}, 0
	for n := r.Episodes - 1; n >= max(r.Episodes-limitSearchEpisodes, 0) && len(timers) > 0 && read < limitSearchBytes; n-- {
		row, err := rows.Read(s, historyKey(a, h.Execution, n))
		if err != nil {
			return err
		}
		if read += len(row); !mayHaveLimit(row) {
			continue
		}
		events, _, err := h.Decode(s, n, row)
		if err != nil {
			return err
		}
		read += history.PayloadBytes(events)
		for _, e := range events {
			if c, work := timers[e.ID], limitedWork[e.TimerName()]; c != nil && work != "" {
				c.State, c.Reason = history.WorkFinishes, work
			}
			delete(timers, e.ID)
		}
	}
	return nil
}

// mayHaveLimit spares the decoding of most episodes, which would read their large payloads.
func mayHaveLimit(row []byte) bool {
	for name := range limitedWork {
		if bytes.Contains(row, []byte(name)) {
			return true
		}
	}
	return false
}
