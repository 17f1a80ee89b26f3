package schedule

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
)

// A rewind, a restart or a fork reopens a time. The node first reserves a place among [State].Running, so that no other
// run starts meanwhile. The entry that reopens the run also tells the schedule, on the lane that its ends take.

// ReopenedOperation is the operation of the entity that calls [State.Reopened]. Its input is a [Run].
const ReopenedOperation = "reopened"

// reservedFor is how long a reservation lasts if its node has crashed. Leaders refuse a request that is older.
const reservedFor = 10 * time.Minute

// Reserved reports whether one of [State].Running is only about to be reopened.
func (r Run) Reserved() bool { return r.Status == history.Pending.String() }

// Overlapped returns a run beside which the instance must not be reopened, or false.
func (s *State) Overlapped(id history.InstanceID) (Run, bool) {
	i := slices.IndexFunc(s.Running, func(r Run) bool { return r.Instance != id })
	if i < 0 || s.mayOverlap() && len(s.Running) < maxRunning {
		return Run{}, false
	}
	return s.Running[i], true
}

// Overtaken reports whether the last result may have changed since a run read it. r has its time, instance and start.
func (s *State) Overtaken(r Run) bool {
	if i := indexOf(s.Recent, r.Instance); i >= 0 {
		r = s.Recent[i] // by the same clock
	}
	last := s.LastCompleted()
	return last.Instance != r.Instance && (last.Time.After(r.Time) || last.Ended.After(r.Began))
}

func (st *step) reserve(r Run, after *history.InstanceID, a *Answer) {
	if last := st.LastCompleted().Instance; after != nil && last != "" && last != *after && last != r.Instance {
		a.Instance = last
		return
	}
	if other, found := st.Overlapped(r.Instance); found {
		a.Instance = other.Instance
		return
	}
	r.Canceled = st.unreserve(r.Instance).Canceled
	r.Began, r.Status = st.Now, history.Pending.String()
	st.Running = append(st.Running, r)
}

// unreserve ends the reservation of an instance, and returns it; zero if there is none.
func (st *step) unreserve(id history.InstanceID) (was Run) {
	if i := slices.IndexFunc(st.Running, func(r Run) bool { return r.Instance == id && r.Reserved() }); i >= 0 {
		was = st.Running[i]
		st.Running = slices.Delete(st.Running, i, i+1)
	}
	return was
}

// Reopened is called when an orchestration runs for a time that has had its run. r has the time and the instance,
// and the status with which that instance had ended; none if it is new.
func (s *State) Reopened(env Env, r Run) Effects {
	if !s.Exists() {
		return Effects{}
	}
	return s.do(env, func(st *step) {
		if r.Canceled = st.unreserve(r.Instance).Canceled; r.Canceled { // the first request may have come too early
			st.effects.Cancel = append(st.effects.Cancel, r.Instance)
		}
		st.takeEndBack(r)
		r.Began, r.Status, r.Cause = st.Now, history.Running.String(), Reopened
		st.Running = append(st.Running, r)
	})
}

// takeEndBack makes each instance count once, and as failed only by its last end.
func (st *step) takeEndBack(r Run) {
	switch i := indexOf(st.Recent, r.Instance); {
	case i >= 0:
		r = st.Recent[i]
		st.Recent = slices.Delete(st.Recent, i, i+1)
	case r.Status == "":
		st.Started++
		return
	default:
		r.Canceled = true // nobody knows any more who has canceled it
	}
	if r.failed() && st.Failed > 0 { // it may be a run of an earlier schedule with this name
		st.Failed--
	}
}

// expireReservations ends those that are over, and asks for a wake-up for the others.
func (st *step) expireReservations() {
	for i := len(st.Running) - 1; i >= 0; i-- {
		r := &st.Running[i]
		if !r.Reserved() {
			continue
		}
		if st.Now.Sub(r.Began) > reservedFor+missedAfter { // after an outage, the news of the run may be late, too
			r.Began = st.Now
		}
		if end := r.Began.Add(reservedFor); end.After(st.Now) {
			st.wakeAt(end)
		} else {
			st.Running = slices.Delete(st.Running, i, i+1)
		}
	}
}
