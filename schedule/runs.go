package schedule

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
)

// hasEnded is why the times are skipped that still wait at the last run.
const hasEnded = "the schedule has ended"

// startOrSkip starts a run, or records why that is not possible.
func (st *step) startOrSkip(r Run) {
	if why := st.start(&r); why != "" {
		st.skipRun(r, why)
	}
}

// start starts a run. It returns why that is not possible.
func (st *step) start(r *Run) (why string) {
	if r.counts() && st.hadAllRuns() {
		return hasEnded
	}
	r.Began = st.Now
	if r.Instance == "" {
		r.Instance = st.newID(*r)
	}
	input, err := st.input(r.Time)
	if err != nil {
		return err.Error()
	}
	st.Started++
	if r.counts() {
		st.Counted++
	}
	if entity := st.Spec.Target.Entity; entity != "" {
		r.Instance, r.Ended, r.Status = entity, st.Now, signaled
		st.effects.Signal = append(st.effects.Signal, Launch{*r, st.Spec.Target, st.Spec.Tags, input})
		st.finish(*r)
		return ""
	}
	r.Status = history.Running.String()
	st.effects.Start = append(st.effects.Start, Launch{*r, st.Spec.Target, st.Spec.Tags, input})
	st.Running = append(st.Running, *r)
	return ""
}

// uncount takes back that a run was started.
func (st *step) uncount(r Run) {
	st.Started--
	if r.counts() {
		st.Counted--
	}
}

// input makes the input of a run.
func (st *step) input(t time.Time) (input history.Payload, err error) {
	defer func() {
		if v := recover(); v != nil { // a template calls methods of libraries
			err = fmt.Errorf("make the input: %v", v)
		}
	}()
	st.inputs++
	input, err = st.Spec.Target.InputAt(st.Spec.Name, t, st.calendar.Zone())
	if len(input) > MaxInputBytes {
		return nil, fmt.Errorf("its input has %d bytes; at most %d are allowed", len(input), MaxInputBytes)
	}
	st.bytes += len(input)
	return input, err
}

// indexOf finds the run of an instance. A reservation does not count.
func indexOf(all []Run, id history.InstanceID) int {
	return slices.IndexFunc(all, func(r Run) bool { return r.Instance == id && !r.Reserved() })
}

// ended records the outcome of a run.
func (st *step) ended(o history.Outcome) {
	failure := ""
	if o.Failure != nil {
		failure = short(o.Failure.Message)
	}
	if i := indexOf(st.Running, o.Instance); i >= 0 {
		r := st.Running[i]
		st.Running = slices.Delete(st.Running, i, i+1)
		if o.Failure != nil && o.Failure.Type == history.FailureExists { // somebody has taken its ID
			st.uncount(r)
			if r.Canceled {
				st.skipRun(r, "it was canceled before it began")
				return
			}
			r.Instance = st.idFrom(st.Random, r.Time)
			st.startOrSkip(r)
			return
		}
		r.Ended, r.Status, r.Failure = st.Now, o.Status.String(), failure
		st.finish(r)
		if r.failed() {
			st.Failed++
		}
		return
	}
	if i := indexOf(st.Recent, o.Instance); i >= 0 { // a release before 0.6 has rewound it, and has ended again
		r := &st.Recent[i]
		if r.failed() {
			st.Failed--
		}
		r.Ended, r.Status, r.Failure = st.Now, o.Status.String(), failure
		if r.failed() {
			st.Failed++
		}
	}
}
