package leader

import (
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/schedule"
)

// joinSchedule gives a start to the schedule. s may be nil.
func joinSchedule(s *contract.Scheduled, id history.InstanceID, started *history.ExecutionStarted) *history.ExecutionStarted {
	if s == nil {
		return started
	}
	if started.Parent = s.Parent; !schedule.TimeOf(id, started.Tags).Equal(s.Time) {
		tags := make(map[string]string)
		maps.Copy(tags, started.Tags)
		tags[schedule.TimeTag] = s.Time.Format(time.RFC3339)
		started.Tags = tags
	}
	return started
}

// tellReopened sends [partition.TellReopened]. The caller writes the run in the same entry.
func (ls *lanes) tellReopened(in *loadedInstance, before *partition.Record) error {
	told, err := partition.TellReopened(in.addr, in.record, before)
	if len(told) == 0 {
		return err
	}
	return ls.send(told)
}

// Retention comes back to a spared run when it has stayed once more, within these bounds.
const (
	shortestSparing = 10 * time.Minute
	longestSparing  = 24 * time.Hour
)

// spareLastResults takes the runs out of a page that their schedules still need. It runs outside the loop.
func (r *retention) spareLastResults(key endedKey, page *endedPage) error {
	if key.status != history.Completed || r.cfg.LastResults == nil || len(page.due) == 0 {
		return nil
	}
	runs := make([]contract.CompletedRun, len(page.due))
	err := r.purger.readEach(len(runs), func(s partition.Reader, i int) error {
		e := page.due[i]
		rec, err := partition.ReadRecord(s, e.Address)
		if rec == nil {
			return err
		}
		if name, ok := rec.Schedule(); ok {
			runs[i] = contract.CompletedRun{ID: e.ID, Schedule: name, Time: schedule.TimeOf(e.ID, rec.Tags)}
		}
		return nil
	})
	if runs = slices.DeleteFunc(runs, func(run contract.CompletedRun) bool { return run.ID == "" }); err != nil || len(runs) == 0 {
		return err
	}
	needed := r.cfg.LastResults(r.ctx, key.hub, runs)
	page.due = slices.DeleteFunc(page.due, func(e partition.Ended) bool {
		if needed[e.ID] {
			page.spared = earliest(page.spared, e.Completed)
		}
		return needed[e.ID]
	})
	return nil
}
