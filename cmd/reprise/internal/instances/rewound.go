package instances

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
)

// The outcomes of a rewind. Scripts read them.
const (
	goesOn        = "goes-on"
	hasEnded      = "ended"
	needsDecision = "needs-decision"
	notKnown      = "unknown"
)

// rewound says what has become of a run after a rewind.
type rewound struct {
	Outcome string `json:"outcome"`
	// Instance is the run, or its sub-orchestration that needs a decision.
	Instance history.InstanceID `json:"instanceId"`
	Status   string             `json:"status,omitempty"`
	Plan     *history.Plan      `json:"plan,omitempty"`

	failure  error
	canceled bool // it has ended as canceled, and not because of its deadline
	busy     bool // steps run, so it may end soon
}

// observe calls look until that is done, or the time has passed.
func observe(ctx context.Context, patience time.Duration, look func(context.Context) (done bool, err error)) error {
	end := time.Now().Add(patience)
	ctx, cancel := context.WithDeadline(ctx, end.Add(lastLook))
	defer cancel()
	for pause := 20 * time.Millisecond; time.Now().Before(end); pause = min(2*pause, time.Second) {
		if !chans.Sleep(ctx, min(pause, time.Until(end))) {
			return context.Cause(ctx)
		}
		if done, err := look(ctx); done || err != nil {
			return err
		}
	}
	return nil
}

// report says what becomes of a run. The rewind is committed, so a failed look is no error: a script might repeat it.
func (r rewind) report(ctx context.Context, id history.InstanceID) error {
	now := rewound{Outcome: notKnown, Instance: id}
	err := observe(ctx, r.patience, func(ctx context.Context) (bool, error) {
		seen, err := r.look(ctx, id, new(maxRewoundLooks))
		if err == nil {
			now = seen
		}
		return now.Outcome != notKnown && !now.busy, err
	})
	if errors.Is(err, context.Canceled) {
		return fmt.Errorf("%s was rewound: %w", id, err)
	} else if err != nil {
		r.p.Note("%s was rewound, but could not be observed: %v", id, err)
	}
	if now.canceled {
		if kept, err := r.keptCancellation(ctx, id); err != nil {
			r.p.Note("could not read whether %s was canceled before the rewind: %v", id, err)
		} else if kept { // the rewind was to finish its cleanup
			r.p.Note("%v", now.failure)
			now.failure = nil
		}
	}
	var text cli.Layout
	switch now.Outcome {
	case goesOn:
		text = cli.Sprintf("%s was rewound, and continues. It needs no decision.\n", id)
	case hasEnded:
		text = cli.Sprintf("%s was rewound, and has ended: %s.\n", id, now.Status)
		if now.Status == history.Failed.String() {
			text = cli.Sprintf("%s was rewound, but has failed again. See what to do:\n    %s\n", id, r.p.Hint(r.c, "why", string(id)))
		}
	case needsDecision:
		text = cli.Sprintf("%s was rewound, and is parked until you decide.\n", id)
		if now.Instance != id {
			text = cli.Sprintf("%s was rewound, and waits for its sub-orchestration %s, which is parked until you decide.\n", id, now.Instance)
		}
		text += planText(now.Instance, now.Plan) + r.ways(now.Instance, client.Change{}, now.Plan)
		now.failure = fmt.Errorf("%s %w", now.Instance, cli.ErrNeedsDecision)
	default:
		text = cli.Sprintf("%s was rewound. It may still park, and ask you whether to repeat a step. See what it waits for:\n    %s\n", id, r.p.Hint(r.c, "why", string(id)))
	}
	if r.t.Output == "json" {
		return errors.Join(now.failure, r.p.PrintJSON(now))
	}
	return errors.Join(now.failure, cli.Printf(r.p.Stdout, "%s", text))
}

// keptCancellation reports whether the history has a cancellation from before a rewind. One that a rewind has taken back
// is no longer in it.
func (r rewind) keptCancellation(ctx context.Context, id history.InstanceID) (bool, error) {
	canceled := false
	for e, err := range r.c.History(ctx, id, "") {
		if err != nil {
			return false, err
		}
		switch e.Body.(type) {
		case *history.ExecutionCancelRequested:
			canceled = true
		case *history.ExecutionRewound:
			if canceled {
				return true, nil
			}
		}
	}
	return false, nil
}

// maxRewoundLooks is how many instances of a tree are read at a time.
const maxRewoundLooks = 100

// look reads a run and the children that it awaits. It counts them down in left.
func (r rewind) look(ctx context.Context, id history.InstanceID, left *int) (rewound, error) {
	now := rewound{Outcome: notKnown, Instance: id}
	if *left--; *left < 0 {
		return now, nil
	}
	// The plan comes first: if all is claimed, the status has the children that were held back.
	preview, err := r.c.Preview(ctx, id, client.Change{Action: history.Rewind})
	if err != nil {
		return now, err
	}
	in, err := r.c.Status(ctx, id)
	switch now.Status = in.Status.String(); {
	case err != nil:
		return now, err
	case in.Status.Ended():
		now.Outcome, now.failure = hasEnded, r.c.Outcome(in)
		now.canceled = in.Status == history.Canceled && (in.Deadline.IsZero() || in.Completed.Before(in.Deadline))
		return now, nil
	case preview.Plan == nil || preview.Plan.Stage == history.PlanProposed: // it claims nothing
		now.Outcome = goesOn
	case preview.Plan.Stage == history.PlanParked:
		now.Outcome, now.Plan = needsDecision, preview.Plan
		return now, nil
	}
	for _, c := range in.Causes {
		switch c.Kind {
		case history.WaitsForTurn, history.WaitsForCode, history.WaitsForCapacity, history.WaitsForQueue, history.WaitsForResume, history.WaitsForDecision:
			now.Outcome = notKnown // its code has more to say
		case history.WaitsForActivity, history.WaitsForEntity, history.WaitsForLock:
			now.busy = true
		case history.WaitsForChild:
			child, err := r.lookAtChild(ctx, id, c, left)
			if err != nil && !errors.Is(err, client.ErrNotFound) || child.Outcome == needsDecision {
				return child, err
			}
			if now.busy = now.busy || child.busy; child.Outcome != goesOn { // if it has ended, its rewind or its result is on the way
				now.Outcome = notKnown
			}
		}
	}
	return now, nil
}

// lookAtChild is look for a cause. Of the children that the status only counts, it finds a parked one.
func (r rewind) lookAtChild(ctx context.Context, parent history.InstanceID, c history.Cause, left *int) (rewound, error) {
	if c.More == 0 {
		return r.look(ctx, history.InstanceID(c.Target), left)
	}
	page, err := readPage(ctx, r.c, client.Filter{Parent: parent, WaitsFor: history.WaitsForDecision.String()}, 1, nil)
	if err != nil || len(page.Instances) == 0 {
		return rewound{Outcome: notKnown}, err
	}
	return r.look(ctx, page.Instances[0].ID, left)
}
