package instances

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
	now, o := rewound{Outcome: notKnown, Instance: id}, &observer{c: r.c, claimed: make(map[history.InstanceID]bool)}
	err := observe(ctx, r.patience, func(ctx context.Context) (bool, error) {
		o.left = maxRewoundLooks
		seen, err := o.look(ctx, id)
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

// observer reads rewound runs.
type observer struct {
	c       *client.Client
	left    int                         // how many more it may read this time
	claimed map[history.InstanceID]bool // those that have nothing to claim
}

// look reads a run and the children that it awaits.
func (o *observer) look(ctx context.Context, id history.InstanceID) (rewound, error) {
	now := rewound{Outcome: notKnown, Instance: id}
	if o.left--; o.left < 0 {
		return now, nil
	}
	// A plan takes time in proportion to the history, so it is read only if the status does not tell.
	in, err := o.c.Status(ctx, id)
	if err == nil && !in.Status.Ended() && (slices.ContainsFunc(in.Causes, isImpasse) || !o.claimed[id] && !slices.ContainsFunc(in.Causes, hasMoreToSay)) {
		var preview history.Preview
		if preview, err = o.c.Preview(ctx, id, client.Change{Action: history.Rewind}); err != nil {
			return now, err
		}
		if o.claimed[id] = preview.Plan == nil || preview.Plan.Stage == history.PlanProposed; !o.claimed[id] && preview.Plan.Stage == history.PlanParked {
			now.Outcome, now.Status, now.Plan = needsDecision, in.Status.String(), preview.Plan
			return now, nil
		}
		in, err = o.c.Status(ctx, id) // it has the children that were held back until then
	}
	switch now.Status = in.Status.String(); {
	case err != nil:
		return now, err
	case in.Status.Ended():
		now.Outcome, now.failure = hasEnded, o.c.Outcome(in)
		now.canceled = in.Status == history.Canceled && (in.Deadline.IsZero() || in.Completed.Before(in.Deadline))
		return now, nil
	case o.claimed[id] && !slices.ContainsFunc(in.Causes, hasMoreToSay):
		now.Outcome = goesOn
	}
	for _, c := range in.Causes {
		switch c.Kind {
		case history.WaitsForActivity, history.WaitsForEntity, history.WaitsForLock:
			now.busy = true
		case history.WaitsForChild:
			child, err := o.lookAtChild(ctx, id, c)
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

// hasMoreToSay reports whether the code of a run with this cause is still to react.
func hasMoreToSay(c history.Cause) bool {
	return slices.Contains([]history.WaitKind{history.WaitsForTurn, history.WaitsForCode, history.WaitsForCapacity, history.WaitsForQueue, history.WaitsForResume, history.WaitsForDecision}, c.Kind)
}

func isImpasse(c history.Cause) bool {
	return c.Kind == history.WaitsForDecision && c.State != history.WorkHeld
}

// lookAtChild is look for a cause. Of the children that the status only counts, it finds a parked one.
func (o *observer) lookAtChild(ctx context.Context, parent history.InstanceID, c history.Cause) (rewound, error) {
	if c.More == 0 {
		return o.look(ctx, history.InstanceID(c.Target))
	}
	page, err := readPage(ctx, o.c, client.Filter{Parent: parent, WaitsFor: history.WaitsForDecision.String()}, 1, nil)
	if err != nil || len(page.Instances) == 0 {
		return rewound{Outcome: notKnown}, err
	}
	return o.look(ctx, page.Instances[0].ID)
}
