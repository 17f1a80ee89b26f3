//go:build long

package sim

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// endless is the input of an orchestration that waits for something that never happens. When it is
// canceled, it cleans up.
type endless struct {
	// Kind says what it waits for: a timer, an event, an activity or a child.
	Kind  string
	Token uint64
}

var (
	waitForever = reprise.NewOrchestrator[endless, reprise.None]("sim.endless")
	tidy        = reprise.NewActivity[job, uint64]("sim.tidy", reprise.Retry(100, 200*time.Millisecond))
	never       = reprise.NewEvent[int]("sim.never")
)

// childOf returns the ID of the child of an endless orchestration.
func childOf(id history.InstanceID) history.InstanceID { return "kid-of-" + id }

func runEndless(o *reprise.Orchestration, v endless) (none reprise.None, err error) {
	if err = o.Sleep(time.Millisecond); err == nil {
		switch v.Kind {
		case "event":
			_, err = never.Await(o)
		case "activity":
			_, err = work.Call(o, job{Token: v.Token, Takes: 10_000 * time.Hour})
		case "child":
			_, err = waitForever.Call(o, endless{"timer", v.Token + 1}, reprise.ChildID(childOf(o.InstanceID())))
		default:
			err = o.Sleep(10_000 * time.Hour)
		}
	}
	if err == nil {
		return none, errors.New("the endless wait has ended")
	}
	return none, errors.Join(err, o.Shielded(func(o *reprise.Orchestration) error {
		_, err := tidy.Call(o, job{Token: v.Token, Takes: 10 * time.Millisecond})
		return err
	}))
}

// cancelling is an endless orchestration whose cancellation was acknowledged.
type cancelling struct {
	ref    api.InstanceRef
	child  bool // it may have a child
	reason string
}

// cancel starts an endless orchestration and cancels it later, sometimes twice.
func (c *client) cancel(ctx context.Context) {
	v := endless{[]string{"timer", "event", "activity", "child"}[c.rng.IntN(4)], c.rng.Uint64() >> 12}
	ref, ok := c.startBanking("endless-", waitForever.Name(), v)
	if !ok {
		return
	}
	pause(ctx, time.Duration(c.rng.IntN(1500))*time.Millisecond)
	reason := fmt.Sprintf("%s is no longer needed", ref.ID)
	for i := range 1 + c.rng.IntN(2) {
		end := api.CancelRequest{Instance: ref, Reason: reason, Identity: c.identity()}
		if i > 0 {
			end.Reason = "it was already canceled"
		}
		err, _ := c.ask(&end.Identity, func(ctx context.Context, node caller) error { return node.Cancel(ctx, end) })
		if errors.Is(err, api.ErrNotFound) {
			c.complain("G1: %s cannot be canceled because it does not exist, but its start was acknowledged", ref.ID)
		}
		if err != nil {
			return // it is unknown whether it was canceled
		}
		if i == 0 {
			c.mu.Lock()
			c.canceled = append(c.canceled, cancelling{ref, v.Kind == "child", reason})
			c.mu.Unlock()
		}
	}
}

// checkCanceled checks that each endless orchestration ended as canceled, with the reason of the
// first cancellation, and cleaned up exactly once. If it was canceled before it began, it does not
// clean up. The same is true for its child.
func (l *workload) checkCanceled(book *ledger) {
	c := l.client(0, 4)
	for _, w := range l.canceled {
		if l.enough() {
			return
		}
		refs := []api.InstanceRef{w.ref}
		if w.child {
			refs = append(refs, api.InstanceRef{Hub: w.ref.Hub, ID: childOf(w.ref.ID)})
		}
		for _, ref := range refs {
			got, err := c.awaitEnd(ref)
			if errors.Is(err, api.ErrNotFound) && ref != w.ref {
				continue // canceled before it was started
			}
			if err != nil || got.Status != history.Canceled || got.Failure == nil || !strings.Contains(got.Failure.Message, w.reason) {
				l.complain("G1: %s, canceled because %q, is %v; %v, failure %+v, waits for %q", ref.ID, w.reason, got.Status, err, got.Failure, got.Waiting)
				continue
			}
			events, err := c.history(ref, got.Execution)
			if err != nil {
				l.complain("G1: history of %s: %v", ref.ID, err)
				continue
			}
			began, asked, tidied := false, 0, 0
			var task int32
			for _, e := range events {
				switch b := e.Body.(type) {
				case *history.TimerCreated:
					began = true
				case *history.TaskScheduled:
					if b.Name == tidy.Name() {
						asked++
						task = e.ID
					}
				case *history.TaskCompleted:
					tidied++ // no other activity completes
				}
			}
			key := keyOf(ref, got.Execution, events, task)
			if want := map[bool]int{true: 1}[began]; asked != want || tidied != want || began && !book.did(key) {
				l.complain("G4: %s began: %v; it scheduled its cleanup %d times; %d results are recorded; the ledger has the cleanup: %v", ref.ID, began, asked, tidied, book.did(key))
			}
		}
	}
}

// bindEndless binds the endless orchestrator. Its cleanup writes to the ledger.
func bindEndless(r *reprise.Registry, note func(ctx context.Context)) {
	reprise.Bind(r, waitForever, runEndless)
	reprise.Bind(r, tidy, func(ctx context.Context, j job) (uint64, error) {
		pause(ctx, j.Takes)
		if err := context.Cause(ctx); err != nil {
			return 0, err
		}
		note(ctx)
		return resultOf(j.Token), nil
	})
}
