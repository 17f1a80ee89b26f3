package leader

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// A new leader has not counted the minutes before its election. It recalls them from the instances that are stored,
// when somebody first asks. Purged ones are missing, so the figures are lower bounds.

// maxRecalled is how many ended instances of a task hub a leader reads for that, and how many open ones.
const maxRecalled = 10_000

// recall fills in the earlier minutes of a task hub, unless that was done. open is its count in the snapshot.
func (ts *trends) recall(leadership context.Context, s partition.Reader, part uint32, hub history.TaskHub, now time.Time, open int64) error {
	since, wanted := ts.lacks(hub)
	first := now.Truncate(time.Minute).Add(-(history.TrendMinutes - 1) * time.Minute)
	if !wanted || !first.Before(since) || since.After(now) {
		return nil
	}
	r := recollection{leadership: leadership, state: s, since: since}
	for start := first; start.Before(since); start = start.Add(time.Minute) {
		r.minutes = append(r.minutes, history.Minute{Start: start})
	}
	if err := r.read(part, hub); err != nil {
		return err
	}
	known := slices.IndexFunc(r.minutes, func(m history.Minute) bool { return m != history.Minute{Start: m.Start} })
	if known < 0 && r.reads == 0 {
		return nil // a name without instances must not take the room of a task hub
	}
	if known < 0 {
		known = len(r.minutes)
	}
	t, err := ts.open(hub, now, func() (int64, error) { return open, nil })
	if t != nil {
		ts.keepEarlier(t, since, r.minutes[known:])
	}
	return err
}

// lacks returns the time from which a task hub is counted, and whether the time before is still to be recalled.
func (ts *trends) lacks(hub history.TaskHub) (since time.Time, wanted bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if t := ts.byHub[hub]; t != nil {
		return t.since, t.earlier == nil
	}
	return ts.since, len(ts.byHub) < maxTrends
}

func (ts *trends) keepEarlier(t *trend, since time.Time, minutes []history.Minute) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if !t.since.Equal(since) {
		return
	}
	for i, m := range minutes {
		minutes[i].Started = max(m.Started-int64(t.lateStarts[t.minutesBefore(m.Start)]), 0)
	}
	t.earlier = minutes
}

// noteLateStarts keeps runs from counting twice: a record does not say when its code first ran.
func (ts *trends) noteLateStarts(notices []*notice) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, n := range notices {
		if t := ts.byHub[n.instance.Hub]; n.began && t != nil && n.due().Before(t.since) && t.minutesBefore(n.due()) < history.TrendMinutes {
			t.lateStarts[t.minutesBefore(n.due())]++
		}
	}
}

func (t *trend) minutesBefore(earlier time.Time) int {
	return int(t.since.Truncate(time.Minute).Sub(earlier.Truncate(time.Minute)) / time.Minute)
}

// recollection adds up what instances did in the minutes up to since.
type recollection struct {
	leadership context.Context // its end waits for the reads
	state      partition.Reader
	since      time.Time
	minutes    []history.Minute
	reads      int
}

func (r *recollection) read(part uint32, hub history.TaskHub) error {
	first := r.minutes[0].Start
	err := partition.ReadEnded(r.state, part, hub, first, time.Time{}, partition.Ended{}, func(e partition.Ended) (bool, error) {
		return r.reads < maxRecalled, r.add(e.Address)
	})
	if err != nil {
		return err
	}
	limit := r.reads + maxRecalled
	return partition.ReadTallies(r.state, part, hub, func(list partition.List, t partition.Tally) (bool, error) {
		if list.Listing.Status().Ended() {
			return true, nil
		}
		from, to := partition.ListRange(part, list, history.ListPosition{})
		err := partition.Scan(r.state, from, to, func(key, _ []byte) (bool, error) {
			_, at, err := partition.ParseListKey(key)
			if err != nil {
				return false, err
			}
			if at.Created.Before(first) { // so are all that follow
				for i := range r.minutes {
					r.minutes[i].Waiting += t.Rows
				}
				return false, nil
			}
			t.Rows--
			return r.reads < limit, r.add(partition.NewAddress(part, hub, at.ID))
		})
		return r.reads < limit, err
	})
}

// add counts one instance.
func (r *recollection) add(a partition.Address) error {
	if r.leadership.Err() != nil {
		return api.ErrNotLeading
	}
	r.reads++
	rec, err := partition.ReadRecord(r.state, a)
	if rec == nil {
		return err
	}
	n, ended := notice{state: describe(api.InstanceRef{}, rec)}, rec.Status.Ended()
	ran := rec.Status != history.Pending && (!ended || rec.LastID != history.NoID)
	for i := range r.minutes {
		m := &r.minutes[i]
		end := m.Start.Add(time.Minute)
		within := func(t time.Time) bool { return !t.Before(m.Start) && t.Before(end) && t.Before(r.since) }
		if ran && within(n.due()) {
			m.Started++
		}
		if ended && within(rec.Completed) {
			m.Add(n.figures())
		}
		if rec.Created.Before(end) && (!ended || !rec.Completed.Before(end)) {
			m.Waiting++
		}
	}
	return nil
}
