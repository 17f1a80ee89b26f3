package leader

import (
	"maps"
	"slices"

	"github.com/reprise-run/reprise/partition"
)

// While an instance is suspended, no attempt of its activities begins. Those that wait for a node, or whose
// back-off ends, are only in the state. Attempts that run go on.

// hold forgets the attempts of an instance that wait for a node, because it is suspended.
func (rc *activityRecovery) hold(in *loadedInstance) {
	for _, a := range in.attempts {
		if a.state == attemptQueued {
			rc.activities.detach(a)
		}
	}
}

// release begins the attempts that have waited until the instance was resumed. They get the full time again
// to find a node.
func (rc *activityRecovery) release(in *loadedInstance) error {
	if in.record.Activities == 0 {
		return nil
	}
	if in.record.Limited > 0 {
		limited := make(map[int32]*partition.Activity)
		err := partition.ReadActivities(&rc.state, in.addr, func(id int32, row *partition.Activity) bool {
			backsOff := row.NextAttempt.After(rc.now) // then its time to find a node begins after that
			if in.attempts[id] == nil && !row.StartBy.IsZero() && !backsOff {
				limited[id] = row
			}
			return true
		})
		if err != nil {
			return err
		}
		for _, id := range slices.Sorted(maps.Keys(limited)) {
			rc.timers.addAll(partition.RecordRequeued(&rc.state, in.addr, id, limited[id], rc.now))
		}
	}
	rc.readAgain(in)
	return nil
}

// readAgain plans to recover those activities of an instance that are only in the state.
func (rc *activityRecovery) readAgain(in *loadedInstance) {
	if rc.surveyed { // otherwise they are found after the survey
		from, to := partition.ActivityRange(in.addr)
		rc.released = append(rc.released, [2][]byte{from, to})
	}
}
