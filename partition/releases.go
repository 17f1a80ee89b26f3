package partition

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// noteRelease sets [Record].Writer. A run on a node needs it to tell which fields of messages it has read. With old
// rules, it needs it only for the starts of its children.
func noteRelease(r *Record, t Turn) {
	startsChild := func(e history.Event) bool { return e.Body.Kind() == history.KindSubOrchestrationInstanceCreated }
	if e := &t.Episode; e.Release != 0 && (e.OnGoWorker || r.Writer != 0 ||
		r.staysWithReleaseIn(t) || slices.ContainsFunc(e.Decided, startsChild)) {
		r.Writer = e.Release
	}
}

// release returns the release that has run the orchestration last, or else the one that has started it; 0: none is known.
func (r *Record) release() uint64 {
	if r.Writer != 0 {
		return r.Writer
	}
	return r.Caller
}

// ReleaseRuns is what a partition knows about the releases of a task hub.
type ReleaseRuns struct {
	Open []OpenRuns
	// AtLeast is set if not all open runs were read.
	AtLeast bool
	Recent  []RecentRun
}

// OpenRuns counts the open runs with one name and release, apart from those that no code has touched.
type OpenRuns struct {
	Name    string
	Release uint64
	Count   int64
	// Home is their [Record].Home. Only it names a release whose workers a node has not seen.
	Home string `msgpack:",omitempty"`
}

// RecentRun is how a run fares.
type RecentRun struct {
	ID      history.InstanceID
	Name    string
	Version string `msgpack:",omitempty"`
	Created time.Time
	Release uint64
	// Unbegun is set if no episode is recorded.
	Unbegun bool `msgpack:",omitempty"`
	// Parent is set if it has its release from there.
	Parent history.InstanceID `msgpack:",omitempty"`
	// Failed is also set if its code has parked it, or if one of its steps keeps failing.
	Failed bool `msgpack:",omitempty"`
	// Underway is set if it is open, has not failed, and does not just wait for an event. It may be in a backlog.
	Underway bool `msgpack:",omitempty"`
	// Steps counts its decisions, without that to end, and without those that repeat a step which is still open.
	Steps int32 `msgpack:",omitempty"`
	// FailsSince is when the step began that keeps failing; zero: none does. Updated is its last failure, or else
	// the last change of the run.
	FailsSince time.Time `msgpack:",omitempty"`
	Updated    time.Time `msgpack:",omitempty"`
	// LacksField is set, beside Failed, if it waits for code that knows a field.
	LacksField bool `msgpack:",omitempty"`
	// Home is as in [OpenRuns].
	Home string `msgpack:",omitempty"`
}

// ReleaseRuns reads up to open of the open runs, and about Records of the runs that have begun since some time.
func (s Sample) ReleaseRuns(r Reader, open int, since time.Time) (runs ReleaseRuns, err error) {
	lists, all, err := s.lists(r)
	if err != nil {
		return runs, err
	}
	var names []countedList // with the rows of all statuses
	for _, l := range lists {
		if n := len(names); n == 0 || names[n-1].Name != l.Name {
			names = append(names, l)
		} else {
			names[n-1].rows += l.rows
		}
	}
	err = share(s.Records, names, countedList.size, func(l countedList, most int) error {
		return s.readRecent(r, l, most, since, &runs)
	})
	if err != nil || open == 0 {
		return runs, err
	}
	counts := make(map[OpenRuns]int64)
	filter := history.Filter{Status: []history.Status{history.Pending, history.Running, history.Suspended}}
	next, err := Search{Partition: s.Partition, Hub: s.Hub, Filter: filter, MaxRows: open}.Find(r, func(_ Address, rec *Record) (bool, error) {
		if rec.Worker == nil && (rec.Episodes > 0 || rec.release() != 0 || rec.HistoryOf != "") {
			counts[OpenRuns{Name: rec.Name, Release: rec.release(), Home: rec.Home}]++
		}
		return true, nil
	})
	for o, n := range counts {
		o.Count = n
		runs.Open = append(runs.Open, o)
	}
	runs.AtLeast = !all || next.ID != ""
	return runs, err
}

// readRecent reads runs of a name in the order of their starts, whatever has become of them: so no release is favored.
// Runs may get their outcome long after their start. So if there are too many, half of them are the newest, and the
// others begin at the next one that has failed, that is parked, and that has completed, and at one whose step keeps failing.
func (s Sample) readRecent(r Reader, l countedList, most int, since time.Time, runs *ReleaseRuns) error {
	add := func(a Address, rec *Record) (bool, error) {
		began := rec.Created
		if rec.FirstExecution != "" { // nothing says when it has continued as new
			began = rec.Updated
		}
		if began.Before(since) {
			return true, nil
		}
		run := recentRun(a.ID, rec)
		err := run.noteFailingStep(r, a, rec)
		runs.Recent = append(runs.Recent, run)
		return true, err
	}
	q := Search{Partition: s.Partition, Hub: s.Hub, Filter: history.Filter{Name: l.Name}, MaxRows: most}
	if int64(most) < l.rows {
		q.MaxRows = (most + 1) / 2
	}
	var err error
	if q.After, err = q.Find(r, add); err != nil || q.After.ID == "" {
		return err
	}
	begins, err := findFailingStep(r, q, since)
	if err != nil {
		return err
	}
	for _, f := range []history.Filter{{Status: []history.Status{history.Failed}}, {WaitsFor: history.WaitsForCode.String()}, {Status: []history.Status{history.Completed}}} {
		outcome := q
		f.Name, f.Created.From = l.Name, since
		outcome.Filter = f
		_, err = outcome.Find(r, func(_ Address, rec *Record) (bool, error) {
			underway := recentRun("", rec).Underway // it waits for a worker
			if !underway {
				begins = append(begins, rec.Created.Add(1))
			}
			return underway, nil
		})
		if err != nil {
			return err
		}
	}
	if len(begins) == 0 {
		begins = []time.Time{{}}
	}
	slices.SortFunc(begins, time.Time.Compare)
	q.MaxRows = max(q.MaxRows/len(begins), 1)
	for _, q.Filter.Created.To = range slices.Backward(begins) {
		if q.After, err = q.Find(r, add); err != nil || q.After.ID == "" {
			break
		}
	}
	return err
}

// findFailingStep returns the time just after the start of a run whose step keeps failing, if it finds one behind q.After.
// No list has these runs, and their back-offs may be long. So it reads a few open runs of ever greater ages.
func findFailingStep(r Reader, q Search, since time.Time) (found []time.Time, _ error) {
	q.Filter.Status, q.Filter.Created.From, q.MaxRows = []history.Status{history.Running}, since, (q.MaxRows+3)/4
	for skip := 15 * time.Second; skip < 30*24*time.Hour; skip *= 4 {
		next, err := q.Find(r, func(a Address, rec *Record) (bool, error) {
			run := recentRun(a.ID, rec)
			err := run.noteFailingStep(r, a, rec)
			if !run.FailsSince.IsZero() {
				found = append(found, rec.Created.Add(1))
			}
			return found == nil, err
		})
		if q.Filter.Created.To = next.Created.Add(-skip); err != nil || found != nil || !q.Filter.Created.To.After(since) {
			return found, err
		}
	}
	return nil, nil
}

func recentRun(id history.InstanceID, rec *Record) RecentRun {
	parked := rec.IsParked() && rec.Parked.Cause != Unbound && rec.Parked.Cause != NoRoom && !rec.Parked.LacksMemory()
	run := RecentRun{ID: id, Name: rec.Name, Version: rec.Version, Created: rec.Created, Updated: rec.Updated, Release: rec.release(), Unbegun: rec.Episodes == 0, Steps: rec.LastID, Home: rec.Home}
	if rec.JustContinued() { // its Writer is not to blame for its first turn
		run.Release, run.Home = rec.Caller, ""
	}
	if run.Failed = parked || rec.Status == history.Failed; !rec.Status.Ended() {
		rests := len(rec.Awaits) > 0 && rec.Activities+rec.Children+rec.Calls+rec.Stored == 0 && len(rec.Retries) == 0 && !rec.IsParked()
		run.Underway, run.Steps = !parked && !rests, rec.LastID+1
		run.LacksField = parked && rec.Parked.Why.Code == reason.UnknownField
		for _, retry := range rec.Retries { // each adds a timer, and then an attempt
			if run.Steps -= 2 * int32(retry.Attempt-1); !retry.Due.IsZero() {
				run.Steps++
			}
		}
	}
	if rec.recordsRules() {
		run.Steps-- // its record is no step
	}
	if rec.Caller != 0 && rec.Parent != nil {
		run.Parent = rec.Parent.Instance
	}
	return run
}

// A step keeps failing after repeatedFailures attempts. Only the oldest checkedActivities of a run are read for that.
const repeatedFailures, checkedActivities = 3, 16

// noteFailingStep counts a run as failed while one of its steps keeps failing, or keeps ending its process.
func (run *RecentRun) noteFailingStep(r Reader, a Address, rec *Record) error {
	note := func(failures int, first, last time.Time) {
		if run.Underway && failures >= repeatedFailures {
			run.Failed, run.Underway, run.FailsSince, run.Updated = true, false, first, last
		}
	}
	for _, retry := range rec.Retries {
		note(retry.Failures, retry.First, rec.Updated)
	}
	if !run.Underway || rec.Activities == 0 {
		return nil
	}
	read := 0
	return ReadActivities(r, a, func(_ int32, row *Activity) bool {
		if failed, _, _ := row.OutsideAttempt(); len(failed) > 0 {
			note(row.Failures+row.Losses.Level, row.First, failed[len(failed)-1].End)
		}
		read++
		return run.Underway && read < checkedActivities
	})
}
