//go:build long

package javascript

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// reply is what a service does with a call.
type reply int

const (
	answers     reply = iota
	refuses           // for good, and does nothing
	unavailable       // does nothing
	hangsUp           // acts, and closes the connection
	staysSilent       // acts, and never answers
	actsLate          // acts and answers after the fault's strike
)

// fault is what happens to an order at one point: a step, an undo or the approval.
type fault struct {
	name string
	// first is the reply to the first call at that point, and later that to all others.
	first, later reply
	// strike runs while the first call is open, or while the run waits for the approval. It may be nil.
	strike func(context.Context, *order) error
	// ends are the right ends after a fault at a step with keys or at the approval, and atShip those after one at "ship".
	ends, atShip []history.Status
}

// order is one case of TestSaga. It plays the services, the person who approves, and the operator.
// Only serve runs beside the case's goroutine.
type order struct {
	id     history.InstanceID
	api    *client.Client
	ledger *ledger
	fault  fault
	at     string

	decided  bool
	struck   chan error // gets the result of the strike
	repaired atomic.Bool
}

// check runs the order, rewinds it if it fails, and judges each end.
func (o *order) check(ctx context.Context, t *testing.T) {
	want := o.fault.ends
	if o.at == "ship" {
		want = o.fault.atShip
	} else if undoes[o.at] != "" {
		want = failed
	}
	run := o.place(ctx, t, "checkout")
	o.expect(t, run, want)
	if run.Status != history.Failed {
		return
	}
	o.repaired.Store(true)
	o.rewind(ctx, t)
	if want = completed; !o.approves() {
		want = failed // the refusal arrives again
	}
	o.expect(t, o.follow(ctx, t), want)
}

// place starts the run, and returns its end.
func (o *order) place(ctx context.Context, t *testing.T, orchestrator string) client.Instance {
	_, err := o.api.Start(ctx, orchestrator, fmt.Appendf(nil, `{"id":%q,"cents":%d}`, o.id, o.ledger.cents), client.WithID(o.id))
	must(t, err)
	run := o.follow(ctx, t)
	select {
	case err := <-o.struck:
		must(t, err)
	case <-ctx.Done():
		t.Fatalf("the run is %v, and has not met its fault: %v\n%v", run.Status, run.Failure, o.ledger)
	}
	return run
}

// follow answers the approval, and returns the run's end.
func (o *order) follow(ctx context.Context, t *testing.T) (last client.Instance) {
	for run, err := range o.api.Watch(ctx, o.id) {
		if err != nil {
			t.Fatalf("%v; the run waits for %q %s\n%v", err, last.Waiting, last.Parked, o.ledger)
		}
		if last = run; !run.Status.Ended() && !o.decided && string(run.CustomStatus) == `"needs approval"` {
			o.decided = true
			must(t, o.decide(ctx))
		}
	}
	return last
}

func (o *order) approves() bool { return o.at != "approval" || o.fault.first != refuses }

func (o *order) decide(ctx context.Context) error {
	clicks := 1
	if o.at == "approval" {
		o.strike(ctx)
		if o.fault.first == hangsUp {
			clicks++ // the person has got no answer
		}
	}
	o.ledger.decide(o.approves())
	for range clicks {
		if err := o.api.RaiseEvent(ctx, o.id, "approval", fmt.Append(nil, o.approves())); err != nil && !errors.Is(err, client.ErrEnded) {
			return err
		}
	}
	return nil
}

func (o *order) strike(ctx context.Context) {
	if o.fault.strike == nil {
		o.struck <- nil
		return
	}
	o.struck <- o.fault.strike(ctx, o)
}

func (o *order) expect(t *testing.T, run client.Instance, want []history.Status) {
	t.Helper()
	broken := ""
	if o.fault.later != answers && !o.repaired.Load() {
		broken = o.at
	}
	t.Logf("%v: %v", run.Status, o.ledger)
	if wrongs := o.ledger.judge(run, broken); len(wrongs) > 0 || !slices.Contains(want, run.Status) {
		t.Fatalf("the run is %v, want one of %v; the ledger objects to %q\n%+v", run.Status, want, wrongs, run.Failure)
	}
}

// rewind does what the manual tells an operator. It makes only the choices that the plan asks for.
func (o *order) rewind(ctx context.Context, t *testing.T) {
	var choice history.Undone
	plan := o.plan(ctx, t, choice, nil)
	if slices.Contains(plan.Objections, history.ObjectionUndone) {
		choice = history.RedoUndone
		plan = o.plan(ctx, t, choice, nil)
	}
	if slices.Contains(plan.Objections, history.ObjectionUndone) {
		choice = history.KeepUndone
		plan = o.plan(ctx, t, choice, nil)
	}
	redos := redosIn(plan)
	plan = o.plan(ctx, t, choice, redos)
	if slices.Contains(plan.Objections, history.ObjectionRepeats) && slices.ContainsFunc(plan.Steps, func(s history.PlannedStep) bool { return s.Reason == history.ReasonAtMostOnce }) {
		o.ledger.act("recall", "by hand")
		choice = choice.AllowRepeats()
		plan = o.plan(ctx, t, choice, redos)
	}
	if slices.Contains(plan.Objections, history.ObjectionRepeats) && plan.Uncancels { // the customer wants the order after all
		choice = choice.AllowRepeats()
		plan = o.plan(ctx, t, choice, redos)
	}
	for _, step := range plan.Steps {
		t.Logf("rewind %q: %s was %s: %s, %s", choice, step.Name, step.Before, step.Fate, step.Reason)
		if step.Reason == history.ReasonRestored {
			o.ledger.restore(step.Name)
		}
	}
	o.ledger.rewind()
	must(t, o.api.RewindWith(ctx, o.id, client.RewindOptions{Undone: choice, Guard: redos}))
}

// redosIn confirms each redo for which a plan asks. The shop passes the keys on, and has no fallbacks, but an SDK tells neither.
func redosIn(plan *history.Plan) (g *history.Guard) {
	for _, step := range plan.Steps {
		if step.Reason == history.ReasonKeyUnread {
			g = g.With(history.Decision{Choice: history.Redo, Step: step.Name})
		} else if step.Reason == history.ReasonOvertaken {
			g = g.With(history.Decision{Choice: history.RunAgain, Step: step.Name})
		}
	}
	return g
}

func (o *order) plan(ctx context.Context, t *testing.T, choice history.Undone, g *history.Guard) *history.Plan {
	preview, err := o.api.Preview(ctx, o.id, client.Change{Action: history.Rewind, Undone: choice, Guard: g})
	if err != nil || preview.Plan == nil || !preview.Plan.Guarded {
		t.Fatalf("the preview is %+v (error %v), want a guarded plan", preview, err)
	}
	return preview.Plan
}

// serve answers a call of shop.ts. ctx is that of the test, so a strike outlasts the call.
func (o *order) serve(ctx context.Context, w http.ResponseWriter, r *http.Request) {
	action, key := r.FormValue("action"), r.FormValue("key")
	first := o.ledger.receive(string(o.id), action, key, r.FormValue("cents"))
	how, strikes := answers, false
	switch {
	case o.repaired.Load():
	case action == o.at && first:
		how, strikes = o.fault.first, true
	case action == o.at:
		how = o.fault.later
	case action == "ship" && undoes[o.at] != "":
		how = hangsUp // so all three steps are undone
	}

	var reference string
	if how == answers || how == hangsUp || how == staysSilent {
		reference = o.ledger.act(action, key)
	}
	if strikes {
		o.strike(ctx)
	}
	switch how {
	case answers:
		fmt.Fprint(w, reference)
	case refuses:
		http.Error(w, "refused", http.StatusUnprocessableEntity)
	case unavailable:
		http.Error(w, "unavailable", http.StatusServiceUnavailable)
	case hangsUp:
		panic(http.ErrAbortHandler)
	case staysSilent:
		<-r.Context().Done()
	case actsLate:
		if r.Context().Err() == nil { // no saga can wait for a service that acts after its caller has left
			fmt.Fprint(w, o.ledger.act(action, key))
		}
	}
}
