package scheduled

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/schedule"
)

// Reopening is what a schedule says to a rewind, a restart or a fork. The zero value is that of a run without one.
type Reopening struct {
	// Refusal says why the run must not begin. Objection is its code in the plan of a rewind or a fork.
	Refusal   string
	Objection history.Objection
	// Scheduled is nil if the schedule will not hear of the run.
	Scheduled *contract.Scheduled

	runs  Runs
	name  string
	after *history.InstanceID // see [schedule.Command].After
	as    api.InstanceRef
}

// OverlapError marks the error of a request that was refused only because another run is open. Jobs then wait.
type OverlapError struct{ error }

func (e *OverlapError) Unwrap() error { return e.error }

// Check looks at the schedule of an instance that is to run again under the ID as. It changes nothing.
// avoidRepeats is for a run that keeps what it has read, such as the last result, unless the operator allows repeats.
func (rs Runs) Check(ctx context.Context, in api.Instance, as history.InstanceID, avoidRepeats bool) (Reopening, error) {
	return rs.check(ctx, in, as, avoidRepeats, as == in.Ref.ID)
}

// CheckRewind is [Runs.Check] for a rewind, which corrects a result instead of deleting it.
func (rs Runs) CheckRewind(ctx context.Context, in api.Instance, avoidRepeats bool) (Reopening, error) {
	return rs.check(ctx, in, in.Ref.ID, avoidRepeats, false)
}

func (rs Runs) check(ctx context.Context, in api.Instance, as history.InstanceID, avoidRepeats, deletes bool) (Reopening, error) {
	name, ok := scheduleOf(in)
	if !ok {
		return Reopening{}, nil
	}
	s, err := rs.settled(ctx, in.Ref.Hub, name, as)
	switch {
	case errors.Is(err, api.ErrNotFound):
		return Reopening{}, nil
	case err != nil:
		return Reopening{}, fmt.Errorf("read its schedule %q: %w", name, err)
	}
	r, at := Reopening{runs: rs, name: name, as: api.InstanceRef{Hub: in.Ref.Hub, ID: as}}, schedule.TimeOf(in.Ref.ID, in.Tags)
	if avoidRepeats && s.Spec.Overlap != schedule.Allow {
		r.after = new(s.LastCompleted().Instance)
	}
	isLast := as == in.Ref.ID && in.Status == history.Completed && needsResult(s, at)
	switch other, overlaps := s.Overlapped(as); {
	case isLast && !deletes && avoidRepeats:
		r.Objection = history.ObjectionRepeats
		r.Refusal = fmt.Sprintf("it holds the last result of its schedule %q, and until it has completed again, the next run would get an older one; "+
			"pause the schedule if its runs use that result, and add --allow-repeats", name)
	case isLast && deletes:
		r.Objection = history.ObjectionImpossible
		r.Refusal = fmt.Sprintf("it holds the last result of its schedule %q, which the next run may need; restart it under a new ID", name)
	case r.after != nil && s.Overtaken(schedule.Run{Time: at, Instance: in.Ref.ID, Began: in.Created}):
		r.Objection = history.ObjectionRepeats
		r.Refusal = fmt.Sprintf("the run %q of its schedule has completed since, and may have done its work; "+
			"restart this run if it uses the last result, or else add --allow-repeats if its work is still to do", *r.after)
	case overlaps:
		r.refuse(other.Instance)
	}
	r.Scheduled = &contract.Scheduled{Parent: in.Parent, Time: at}
	return r, nil
}

func scheduleOf(in api.Instance) (string, bool) {
	if in.Parent == nil {
		return "", false
	}
	return schedule.NameOf(in.Parent.Instance)
}

// settled reads a schedule. If the run in the way has just ended, it waits until the schedule knows that.
func (rs Runs) settled(ctx context.Context, hub history.TaskHub, name string, as history.InstanceID) (*schedule.State, error) {
	for pause := 5 * time.Millisecond; ; pause *= 2 {
		s, err := rs.Read(ctx, hub, name)
		if err != nil {
			return nil, err
		}
		other, found := s.Overlapped(as)
		if !found || other.Reserved() || pause > patience {
			return s, nil
		}
		switch in, err := rs.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: hub, ID: other.Instance}}); {
		case errors.Is(err, api.ErrNotFound), err == nil && !in.Status.Ended():
			return s, nil
		case err != nil:
			return nil, err
		case !chans.Sleep(ctx, pause):
			return nil, ctx.Err()
		}
	}
}

func (r *Reopening) refuse(other history.InstanceID) {
	r.Objection = history.ObjectionOverlap
	r.Refusal = fmt.Sprintf("it would overlap %q, which its schedule %q does not allow; try again when that run has ended", other, r.name)
}

// Do calls send while the schedule starts no other run. It also calls it with a Refusal, which it may have set just
// now: only the leader knows whether it has done an earlier copy of the request.
func (r *Reopening) Do(ctx context.Context, who api.RequestIdentity, send func() error) error {
	if r.Scheduled == nil {
		return send()
	}
	err := r.whileReserved(ctx, who, send)
	if err != nil && r.Objection == history.ObjectionOverlap {
		return &OverlapError{err}
	}
	return err
}

func (r *Reopening) whileReserved(ctx context.Context, who api.RequestIdentity, send func() error) error {
	if r.Refusal != "" {
		return send()
	}
	if open, err := r.isOpen(ctx); err != nil {
		return err
	} else if open { // the request is repeated, or will be refused
		return send()
	}
	a, err := r.tell(ctx, who, schedule.Reserve)
	if err != nil {
		return fmt.Errorf("ask its schedule %q: %w", r.name, err)
	}
	if a.Instance != "" {
		r.refuse(a.Instance)
		return send()
	}
	if err = send(); ctx.Err() == nil && !errors.Is(err, rpc.ErrUnavailable) { // otherwise it may still take effect
		r.unreserve(ctx, who)
	}
	return err
}

// unreserve ends a reservation that no run has used.
func (r *Reopening) unreserve(ctx context.Context, who api.RequestIdentity) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	open, err := r.isOpen(ctx)
	if err == nil && !open {
		_, err = r.tell(ctx, who, schedule.Unreserve)
	}
	if err != nil {
		r.runs.Log.Warn("could not release a schedule, so its next run may wait for ten minutes", "taskhub", string(r.as.Hub), "schedule", r.name, "error", err)
	}
}

func (r *Reopening) isOpen(ctx context.Context) (bool, error) {
	in, err := r.runs.Status(ctx, api.StatusRequest{Instance: r.as})
	if errors.Is(err, api.ErrNotFound) {
		return false, nil
	}
	return !in.Status.Ended(), err
}

// tell has an identity of its own, because each copy of the operator's request needs a reservation.
func (r *Reopening) tell(ctx context.Context, who api.RequestIdentity, action schedule.Action) (schedule.Answer, error) {
	c := schedule.Command{Action: action, After: r.after, Run: schedule.Run{Time: r.Scheduled.Time, Instance: r.as.ID}}
	a, err := r.runs.Change(ctx, r.as.Hub, r.name, c, api.RequestIdentity{ID: rand.Text(), Sent: time.Now(), ByActivity: who.ByActivity})
	if errors.Is(err, api.ErrNotFound) { // it was deleted meanwhile
		return schedule.Answer{}, nil
	}
	return a, err
}
